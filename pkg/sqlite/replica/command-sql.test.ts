import Database from "better-sqlite3";
import { expect, it } from "vitest";
import type { Entry } from "../../replication/ports/index.ts";
import { type CommandBody, encodeCommand, HEADER_BYTES } from "../format/command.ts";
import {
  EXECUTED_COMMAND,
  type Execution,
  encodeExecution,
  NOT_EXECUTED,
} from "../format/execution.ts";
import { inlineParameters } from "../sql/inline-parameters.ts";
import { stringify } from "../values.ts";
import { splitTranscript } from "../writer/transcript-parts.ts";
import { commandToSql } from "./command-sql.ts";

const VALUES = [
  ...[null, 0, -0, 7, -7, 0.1, 1e21, -1.5e-7, Infinity, -Infinity, Number.NaN],
  ...[0n, -7n, 2n ** 63n - 1n, -(2n ** 63n), Buffer.alloc(0), Buffer.from([0, 255])],
  ...["", "it's ? :a $& --", "a\0b\r\n\t\u0085", "é\r\n".repeat(2_000)],
];

it("a literal has the value and the type of the bound parameter", () => {
  const db = new Database(":memory:").defaultSafeIntegers();
  for (const value of VALUES) {
    for (const [sql, params] of [
      [`/* ? */ SELECT?AS"?", '?', 1-?, typeof(?) -- ?`, [value, value, value]],
      ["SELECT :Ab, @Ab, $b, 1 AS a$b;;", { Ab: value, b: 2 }],
      ["SELECT ?2, ?1, ?2", { 1: 1, 2: value }],
    ] as const) {
      const inlined = inlineParameters(sql, params);
      expect(db.prepare(inlined).raw().get(), inlined).toEqual(db.prepare(sql).raw().get(params));
      db.exec(`${inlined} SELECT 1`);
    }
  }
  db.close();
});

const dataOf = (body: CommandBody): Buffer => encodeCommand(Buffer.alloc(HEADER_BYTES), body);

function entryOf(index: number, body: CommandBody, execution: Execution): Entry {
  const Data = encodeExecution(execution, dataOf(body)).toString("base64");
  return { index, payload: Buffer.from(JSON.stringify({ Type: EXECUTED_COMMAND, Data })) } as Entry;
}

it("LW-5 the statements of a function are joined from its parts, or reported as missing", () => {
  const body: CommandBody = ["call", "load", 3];
  const transcript = { seed: "", steps: [stringify(["DELETE FROM t WHERE a = ?", [1n], 1, 0])] };
  const call = { data: dataOf(body), timestampMs: 0 };
  const { parts, execution } = splitTranscript({ index: 5, transcript, result: "null" }, call);
  const entry = entryOf(6, body, execution);
  const { sql } = commandToSql(entry, () => [{ index: 5, payload: parts[0] } as Entry, entry]);
  expect(sql).toBe('-- function "load"\nDELETE FROM t WHERE a = 1;');
  expect(commandToSql(entry, () => [entry]).isIncomplete).toBe(true);
});

it.each([
  [false, { index: 5 }],
  [true, { index: 4 }],
  [true, NOT_EXECUTED],
  [true, { index: 5, error: { code: "INVALID", message: "" } }],
] as const)("LW-5 an entry had no effect: %s for %j", (isRejected, execution) => {
  const entry = entryOf(5, ["sql", [["DELETE FROM t", []]]], execution);
  expect(commandToSql(entry, () => [])).toEqual({ sql: "DELETE FROM t;", isRejected });
});

it("LW-5 a migration is only a comment", () => {
  const entry = entryOf(5, ["migrate", 2, "DROP TABLE a;\nDROP TABLE b;"], { index: 5 });
  expect(commandToSql(entry, () => []).sql).toMatch(/^--.*\n-- DROP TABLE a;\n-- DROP TABLE b;$/);
});
