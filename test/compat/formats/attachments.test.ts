import { inflateRawSync } from "node:zlib";
import { expect, it, onTestFinished } from "vitest";
import { selectColumn, withConnection } from "../../../pkg/sqlite/file/connection.ts";
import { decodeCommand, isCall } from "../../../pkg/sqlite/format/command.ts";
import { EXECUTED_COMMAND } from "../../../pkg/sqlite/format/execution.ts";
import { copyParams, pack, unpack } from "../../../pkg/sqlite/values.ts";
import { splitTranscript, withParts } from "../../../pkg/sqlite/writer/transcript-parts.ts";
import { decodeEntry } from "../../../pkg/state-machine/decode-entry.ts";
import { Entries } from "../../contract/entries.ts";
import { commandsOf, Replica } from "../../support/sqlite/replica.ts";
import { expectFixture } from "./fixture.ts";

const { command, sqlCommand } = commandsOf("3.53.2");
const STATE = { lastInsertRowid: "0", changes: 0, toggled: [] };
const INSERT = "INSERT INTO t VALUES (?), (?), (?)";
const VALUES = [Buffer.alloc(1_024, "b"), `\n"\u00f6${"t".repeat(1_021)}`, Buffer.from("small")];

it("pins the commands, transcripts and parts with attachments of level 14", () => {
  const [leader, follower] = [new Replica(), new Replica()];
  const log = new Entries();
  const level = log.level(14);
  for (const replica of [leader, follower]) {
    onTestFinished(() => replica.destroy());
    replica.apply([level]);
  }
  const execute = (one, transaction?: string): Buffer => {
    const entries = leader.writer.speculate((work) => work.execute([log.plain(one)], transaction));
    expect(follower.apply(entries)).toEqual(leader.apply(entries));
    return decodeEntry(entries[0]).data;
  };
  execute(sqlCommand("CREATE TABLE t (v)"));
  const statement = execute(command(["statement", INSERT, VALUES, STATE], undefined, 14));
  leader.writer.speculate((one) => {
    one.begin({ kind: "begin", id: "a", state: STATE, waitMs: 0, timeoutMs: 0, requestId: null });
    one.statement({ kind: "control", id: "a", sql: "SAVEPOINT s0", params: "[]" });
    one.statement({ kind: "statement", id: "a", sql: INSERT, params: pack(VALUES) });
  });
  const commit = execute(command(["commit", 0]), "a");
  const rows = withConnection(follower.file, (one) => selectColumn(one, "SELECT v FROM t"));
  expect(rows).toEqual([...VALUES, ...VALUES]);

  const { data } = command(["call", "f", { $: VALUES[0] }], undefined, 14);
  expect(isCall(data)).toBe(true);
  const whole = { ...decodeCommand(EXECUTED_COMMAND, commit).execution, result: "7" };
  const { parts, execution } = splitTranscript(whole, { data, timestampMs: 0 });
  const part = decodeEntry(log.bytes(String(parts[0]))).data;
  const { chunk } = decodeCommand(EXECUTED_COMMAND, part);
  expect(withParts(execution, [chunk]).transcript.steps).toEqual(whole.transcript.steps);
  expectFixture("application-sqlite-attachments", {
    statement,
    commit,
    call: data,
    "inflated part": inflateRawSync(chunk),
  });
});

it("restores a lone surrogate, and gives each blob its own aligned memory", () => {
  const value = {
    odd: Buffer.alloc(1_025),
    next: Buffer.alloc(2_048),
    text: "\ud800".repeat(2_000),
  };
  const restored = unpack(pack(value));
  expect(restored).toEqual(value);
  expect([restored.next.byteOffset, restored.next.buffer.byteLength]).toEqual([0, 2_048]);
});

it("sends a slice of a large buffer to another thread without the rest", () => {
  const slice = Buffer.alloc(1_000_000, "abc").subarray(1, 1_001);
  const [sent] = structuredClone(copyParams([slice]));
  expect([slice.equals(sent), sent.buffer.byteLength]).toEqual([true, 1_000]);
});
