import { expect, it } from "vitest";
import { encodeCommand, HEADER_BYTES } from "../../../../pkg/sqlite/format/command.ts";
import { EXECUTED_COMMAND, encodeExecution } from "../../../../pkg/sqlite/format/execution.ts";
import { stringify } from "../../../../pkg/sqlite/values.ts";
import { splitTranscript } from "../../../../pkg/sqlite/writer/transcript-parts.ts";
import { SQLITE_KIND } from "../../../../pkg/wiring/kinds/sqlite.ts";
import { commandLog } from "./command-log.ts";

it("shows the statements of a function whose entries are in two segments", async () => {
  const data = encodeCommand(Buffer.alloc(HEADER_BYTES), ["call", "purge", null]);
  const steps = Array.from({ length: 30 }, (_, n) =>
    stringify(["DELETE FROM t WHERE a = ?", [BigInt(n)], n, 0]),
  );
  const { parts, execution } = splitTranscript(
    { index: 1, transcript: { seed: "", steps }, result: "null" },
    { data, timestampMs: 0 },
  );
  const Data = encodeExecution(execution, data).toString("base64");
  const payloads = [...parts, Buffer.from(JSON.stringify({ Type: EXECUTED_COMMAND, Data }))];
  const segments = payloads.map((_, at) => ({ first: at + 1, index: at + 1 }));
  const repository = {
    readSegment: async ({ index }) => ({
      entries: [{ index, kind: "command", payload: payloads[index - 1] }],
    }),
  };
  const history = { id: "a", segments, end: { index: 2, timeMs: 0 } };
  const query = { url: "", history, model: SQLITE_KIND.name, after: 0, upTo: 2, limit: 1 };
  const { text, json } = await commandLog(query, repository);
  expect(text).toMatch(/^2 .* -- function "purge"\n +BEGIN;\n +DELETE FROM t WHERE a = 0;$/m);
  expect(text).toMatch(/a = 17;\n +-- further lines are omitted: pass --json\n/);
  expect(json.transactions[0].command).toMatch(/a = 29;\nCOMMIT;$/);
});
