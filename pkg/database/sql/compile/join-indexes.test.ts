import { afterAll, beforeAll, expect, it } from "vitest";
import { openSqlFixture, type SqlFixture } from "../../../../test/support/sql/sql-fixture.ts";

let database: SqlFixture;
beforeAll(async () => {
  database = await openSqlFixture();
  const rows = "SELECT g, nullif(g % 40, 7), 'n' || g % 9 FROM generate_series(1, 60) g";
  database.run(`CREATE TABLE plain (id int, ref int, name text); INSERT INTO plain ${rows};
    CREATE TABLE indexed (id int PRIMARY KEY, ref int, name text); INSERT INTO indexed ${rows};
    CREATE INDEX ON indexed (ref, name)`);
});
afterAll(() => database.close());

it.each([
  "ON b.ref = a.id",
  "ON a.ref = b.id AND b.name <> 'n3'",
  "ON b.ref = a.ref AND b.name = a.name",
  "ON b.id = a.ref OR b.ref = a.id",
  "ON NOT (b.id = a.ref)",
  "ON (b.id = a.ref) IS NULL",
  "ON b.id = (SELECT max(id) FROM plain WHERE ref = a.id)",
  "ON b.ref = a.id WHERE b.id IS NULL",
  "USING (ref)",
])("SQ-1 an index does not change the rows of LEFT JOIN %s", (condition) => {
  const rowsOf = (table: string) =>
    database.show(`SELECT a.id, b.* FROM plain a LEFT JOIN ${table} b ${condition} ORDER BY 1, 2`);
  expect(rowsOf("indexed")).toBe(rowsOf("plain"));
  expect(rowsOf("plain")).toContain("\n");
});

it.each([
  ["left_pairs", "plain a LEFT JOIN indexed b"],
  ["right_pairs", "indexed b RIGHT JOIN plain a"],
])("an outer join on an indexed column examines only the matching rows: %s", (pairs, join) => {
  database.run(`CREATE SEQUENCE ${pairs}`);
  database.run(`SELECT * FROM ${join} ON nextval('${pairs}') > 0 AND b.id = a.id`);
  expect(database.show(`SELECT nextval('${pairs}')`)).toBe("61");
});

it("a join on a char(n) key examines only the matching rows", () => {
  database.run(`CREATE SEQUENCE code_pairs; CREATE TABLE codes (code char(4) PRIMARY KEY);
    INSERT INTO codes SELECT id FROM plain`);
  const join = "codes a LEFT JOIN codes b ON nextval('code_pairs') > 0 AND b.code = a.code";
  expect(database.show(`SELECT b.* FROM ${join} WHERE a.code = '7 '`)).toBe("7   ");
  expect(database.show("SELECT nextval('code_pairs')")).toBe("2");
});
