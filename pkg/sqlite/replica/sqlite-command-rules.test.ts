import { expect, it } from "vitest";
import { commandHeader, encodeCommand, SEED_BYTES, SQLITE_COMMAND } from "../format/command.ts";
import { onlyDeletes } from "./sqlite-command-rules.ts";

const header = commandHeader(new Uint8Array(SEED_BYTES), "3.50.0");
const commandOf = (body) => ({ type: SQLITE_COMMAND, data: encodeCommand(header, body) });

it.each([
  [["DELETE FROM t"], true],
  [["/* old */ delete from t where id < ? returning id;"], true],
  [["WITH old (id) AS (SELECT 1), more AS (SELECT 2) DELETE FROM t WHERE id IN old"], true],
  [["DROP TABLE t", "DROP INDEX i", "SELECT changes()"], true],
  [["DELETE FROM t", "INSERT INTO t VALUES (1)"], false],
  [["-- DELETE\nUPDATE t SET a = 'DELETE'"], false],
  [['WITH "delete" AS (SELECT 1) INSERT INTO t SELECT * FROM "delete"'], false],
  [["CREATE TRIGGER x AFTER DELETE ON t BEGIN DELETE FROM u; END"], false],
  [["ALTER TABLE t DROP COLUMN a"], false],
  [["SELECT 1"], false],
])("DR-12 %j only deletes: %s", (statements, expected) => {
  expect(onlyDeletes(commandOf(["sql", statements.map((sql) => [sql, []])]))).toBe(expected);
});

it("a transaction function may do anything", () => {
  expect(onlyDeletes(commandOf(["call", "delete", null]))).toBe(false);
});
