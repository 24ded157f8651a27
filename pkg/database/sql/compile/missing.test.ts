import { afterAll, beforeAll, expect, it } from "vitest";
import { openSqlFixture, type SqlFixture } from "../../../../test/support/sql/sql-fixture.ts";
import { viewRelation } from "../ddl/views.ts";
import { prepareQuery } from "../prepare.ts";

const TABLES = Array.from({ length: 70 }, (_, at) => `t t${at}`).join();

let database: SqlFixture;
beforeAll(async () => {
  database = await openSqlFixture();
  database.run("CREATE TABLE t (id int PRIMARY KEY, n numeric)");
});
afterAll(() => database.close());

it.each([
  ["SELECT corr(1, 2)", "corr(integer, integer)"],
  ["SELECT to_tsvector('a')", "to_tsvector(unknown)"],
  ["SELECT btrim('a'::bytea, 'b'::bytea)", "btrim(bytea, bytea)"],
  ["SELECT 'a'::text @@ 'b'::text", "operator text @@ text"],
  ["SELECT tsquery('a')", "tsquery(unknown)"],
  ["SELECT currval('s')", "currval(unknown)"],
  ["SELECT * FROM pg_cursors", "pg_cursors"],
  ["SELECT * FROM information_schema.sql_features", "sql_features"],
  ["SHOW max_stack_depth", "parameter max_stack_depth"],
  ["SELECT DISTINCT ON (id) unnest(ARRAY[n]) FROM t ORDER BY id", "after DISTINCT ON"],
  ["SELECT NULL::t[]", "row type of t"],
  ["CREATE TABLE u (a t)", "row type of t"],
  ["ALTER TABLE t ADD a t", "row type of t"],
  ["SELECT NULL::pg_lsn", "type pg_lsn"],
  ["SELECT ctid FROM t", "system column ctid"],
  ["SELECT t FROM t", "A row as a value"],
  ["SELECT * FROM json_to_recordset('[]') AS x(a int)", "column definition list"],
  ["SELECT count(*) FROM t GROUP BY id, ROLLUP (n)", "ROLLUP"],
  ["SELECT (SELECT 1 LIMIT t.id) FROM t", "outer query in LIMIT"],
  ["SELECT count(*) OVER (ORDER BY now() RANGE '1 day' PRECEDING) FROM t", "RANGE offset"],
  ["SELECT count(*) OVER (ORDER BY n RANGE 1 PRECEDING) FROM (SELECT 1e30) v(n)", "RANGE offset"],
  ["SELECT time '02:30' AT TIME ZONE 'EST'", "timezone(unknown, time without time zone)"],
  ["SELECT generate_series(1, generate_series(1, 2))", "Nested set-returning functions"],
  ["WITH RECURSIVE r(i) AS (SELECT 1 UNION SELECT * FROM (TABLE r) s) TABLE r", "recursive"],
])("SQ-5 %s names what is not supported", (text, feature) => {
  expect(() => database.run(text)).toThrow(
    expect.objectContaining({ code: "0A000", message: expect.stringContaining(feature) }),
  );
});

it("names a JSON element after its alias in the * of a stored view, whose outputs have that name", () => {
  const text = "SELECT * FROM json_array_elements_text('[7]') e";
  const { select } = viewRelation({ name: "v", columns: [], view: { text } }).view;
  const { columns } = prepareQuery({ kind: "select", select }, { text: {}, types: [] });
  expect(columns).toMatchObject([{ name: "e" }]);
});

it("accepts a number of days as a RANGE offset, like version 0.2.0", () => {
  const days = "(VALUES (date '2024-02-28'), ('2024-02-29'), ('2024-03-02')) v(d)";
  const counts = database.show(`SELECT count(*) OVER (ORDER BY d RANGE 1 PRECEDING) FROM ${days}`);
  expect(counts).toBe("1\n2\n1");
});

it.each([
  [`SELECT ${"1, ".repeat(2_500)}1`, "54011", "the statement has too many columns"],
  [`SELECT 1 FROM ${TABLES}`, "54001", "the statement is too complex"],
])("reports limit %# of SQLite in its own words", (text, code, message) => {
  expect(() => database.run(text)).toThrow(expect.objectContaining({ code, message }));
});

it.each([
  ["SELECT generate_series(1, 3) LIMIT '1'::text OFFSET '1'::text", "2"],
  ["SELECT format(12)", "12"],
  ["SELECT jsonb_extract_path('[7, 8]', 1)", "8"],
  ["SELECT percentile_disc('1'::text) WITHIN GROUP (ORDER BY 4)", "4"],
  ["SELECT string_to_table(102, 0)", "1\n2"],
])("%s needs no cast, as the SQL guide lists", (statement, rows) => {
  expect(database.show(statement)).toBe(rows);
});
