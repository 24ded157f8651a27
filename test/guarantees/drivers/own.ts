import { rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Command, Config } from "../../../pkg/api/index.ts";
import { OWN_KIND, ownKind } from "../../../pkg/wiring/kinds/own.ts";
import { type Driver, type Handle, stallApply } from "./driver.ts";
import { type Codec, FileMachine } from "./file-machine.ts";
import { ledgerCodec, ledgerFile, stateKind } from "./ledger-kind.mjs";

type Node = Handle & { readonly storage: FileMachine };

const encode = (op: string, key: string, value?: string): Command => ({
  type: 200,
  data: Buffer.from(JSON.stringify({ op, key, value })),
});

const callsOf = (
  storage: (config: Config) => FileMachine,
): Omit<Driver<Node>, "name" | "kind"> => ({
  duplicateCode: "CONFLICT",
  open: (library, source, options) => library.openReplicator(source, { storage, ...options }),
  async put(writer, key, value, options) {
    const receipt = await (writer.replicator ?? writer).apply(encode("put", key, value), options);
    return { receipt, response: receipt };
  },
  insert: (node, key, value, options) =>
    node.replicator.apply(encode("insert", key, value), options),
  remove: (node, key) => node.replicator.apply(encode("remove", key)),
  async read(node, options) {
    await node.replicator.read(options);
    return { ...node.storage.state.items };
  },
  corrupt: async (node, _, key) => delete node.storage.state.items[key],
  stall: async (node) => stallApply(node.storage),
});

const JSON_CODEC: Codec = {
  encode: (state) => Buffer.from(JSON.stringify(state)),
  decode: (bytes) => JSON.parse(bytes.toString()),
};

const fileBeside = (dataDir: string): string => `${dataDir}.json`;

/** A state machine with only the required members. */
export const own: Driver<Node> = {
  name: "own",
  kind: OWN_KIND,
  ...callsOf(({ dataDir }) => new FileMachine(fileBeside(dataDir), JSON_CODEC)),
  removeUndeclaredFiles: (dataDir) => rmSync(fileBeside(dataDir)),
};

/** A state machine with a descriptor. */
export const ledger: Driver<Node> = {
  name: "ledger",
  kind: ownKind(stateKind),
  ...callsOf(({ dataDir }) =>
    Object.assign(new FileMachine(ledgerFile(dataDir), ledgerCodec), { stateKind }),
  ),
  offlineFlags: ["--state-kind", fileURLToPath(new URL("./ledger-kind.mjs", import.meta.url))],
};
