import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { areRowsValid, checkedRows, SqliteRows } from "./applied-rows.ts";

it("checks large rows in short slices, and finds a row lost between two of them", () => {
  const connection = new Database(":memory:");
  connection.exec(
    "CREATE TABLE applied (last_index INTEGER PRIMARY KEY, first_index, requests, results, effects)",
  );
  const rows = new SqliteRows(connection);
  const effects = JSON.stringify(["x".repeat(2.5 * 2 ** 20)]);
  for (const index of [1, 2, 3, 4]) {
    const requests = `[${index},0,""]`;
    rows.appendApplied({ firstIndex: index, lastIndex: index, requests, results: "[]", effects });
  }
  const retained = { floor: 0, lastRow: 4 };
  expect([...checkedRows(connection, retained)]).toHaveLength(4);
  connection.exec("DELETE FROM applied WHERE last_index = 3");
  expect(areRowsValid(connection, retained)).toBe(false);
  connection.close();
});
