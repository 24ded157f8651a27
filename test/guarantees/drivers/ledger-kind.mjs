// A kind of state that the library does not know. This file is JavaScript, because the replication
// thread and `nornicctl --state-kind` import it.
import { readFileSync } from "node:fs";
import path from "node:path";
import { deserialize, serialize } from "node:v8";
import { gunzipSync, gzipSync } from "node:zlib";

export const ledgerFile = (dataDir) => path.join(dataDir, "ledger", "state.gz");

export const ledgerCodec = {
  encode: (state) => gzipSync(serialize(state)),
  decode(bytes) {
    try {
      return deserialize(gunzipSync(bytes));
    } catch (error) {
      throw Object.assign(error, { code: "STORAGE_DAMAGED" });
    }
  },
};

export const onlyDeletes = ({ data }) => JSON.parse(Buffer.from(data).toString()).op === "remove";

/** @type {import("../../../pkg/api/index.js").StateKindDescriptor} */
export const stateKind = {
  name: "ledger",
  description: "a ledger",
  files: ["ledger"],
  commandRules: new URL(import.meta.url),
  openOffline: ({ dataDir }) => ({
    async snapshot() {
      const bytes = readFileSync(ledgerFile(dataDir));
      return {
        position: ledgerCodec.decode(bytes).position,
        sizeBytes: bytes.length,
        async *chunks() {
          yield bytes;
        },
        async close() {},
      };
    },
    close() {},
  }),
};
