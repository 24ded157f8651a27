import { expect, it } from "vitest";
import { NO_POSITION } from "../../base/index.ts";
import { CommandType } from "../command.ts";
import { decodeEnvelope, envelopeHead, envelopeTail } from "../command-envelope.ts";
import { decodeLevel, LEVEL_FLOOR, LEVEL_NEWEST } from "../ports/format-level.ts";
import { MessageType } from "../ports/index.ts";
import { LegacyAdapter } from "./legacy-adapter.ts";

const command = (type: number, data: object) =>
  Buffer.from(
    `${envelopeHead(type)}"${btoa(JSON.stringify(data))}"${envelopeTail("2026-01-02T03:04:05Z", '"r"')}`,
  );
const dataOf = (payload: Uint8Array) => JSON.parse(decodeEnvelope(payload).data.toString());

it("HB-41 old data rises with the next command, which a NornicDB standby gets back unchanged", () => {
  const last = { index: 7, term: 1 };
  const adapter = new LegacyAdapter({
    log: { base: last, last },
    level: { current: { level: 1, newest: LEVEL_NEWEST } },
    isPrimary: () => false,
  });
  const sent = [
    { node_id: "n", key: "$ref", value: { $$a: "$b" } },
    { node_id: "n", key: "k", value: 1 },
  ];
  const payload = sent.map((data, at) => ({
    Position: last.index + 1 + at,
    Command: command(CommandType.setProperty, data),
  }));
  const batch = adapter.read({ type: MessageType.walBatch, payload }, NO_POSITION.term);
  expect(batch.entries.map(({ kind }) => kind)).toEqual(["level", "command"]);
  const raised = decodeLevel(batch.entries[0].payload);
  expect(raised.level).toBe(LEVEL_FLOOR);
  expect(dataOf(raised.command)).toEqual({ node_id: "n", key: "$$ref", value: { $$$a: "$b" } });
  expect(adapter.plain(batch).entries.map((entry) => dataOf(entry.payload))).toEqual(sent);
});
