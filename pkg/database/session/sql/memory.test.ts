import { afterAll, beforeAll, expect, it } from "vitest";
import { openSqlFixture } from "../../../../test/support/sql/sql-fixture.ts";
import { byteBudget } from "../../../base/index.ts";

const MIB = 1024 * 1024;
const total = byteBudget(8 * MIB);
const MANY_ROWS = "generate_series(1, 1000000) AS g";
let sql: Awaited<ReturnType<typeof openSqlFixture>>;

beforeAll(async () => {
  sql = await openSqlFixture([], { queryBytesMax: 4 * MIB, total });
  sql.run("CREATE TABLE t (id int PRIMARY KEY, v text)");
});
afterAll(() => sql.close());

function failureOf(text: string, fixture = sql): unknown {
  try {
    return fixture.run(text);
  } catch (error) {
    return error;
  }
}

function expectNothingHeld(): void {
  expect(total.reserve(total.bytesMax)).toBe(true);
  total.release(total.bytesMax);
}

it.each([
  `SELECT array_agg(g) FROM ${MANY_ROWS}`,
  `SELECT array_agg(NULL::int) FROM ${MANY_ROWS}`,
  `SELECT array_agg(DISTINCT g) FROM ${MANY_ROWS}`,
  `SELECT string_agg(g::text, ',' ORDER BY g) FROM ${MANY_ROWS}`,
  "SELECT string_agg('', repeat('x', 10000)) FROM generate_series(1, 1000)",
  `SELECT json_agg((SELECT json_agg(h) FROM generate_series(g, g + 1) AS h)) FROM ${MANY_ROWS}`,
  `SELECT json_object_agg(g, g) FROM ${MANY_ROWS}`,
  "SELECT array_agg(g) OVER () FROM generate_series(1, 100000) AS g",
  `SELECT ARRAY(SELECT g FROM ${MANY_ROWS})`,
  "SELECT generate_series(1, 1000000), generate_series(1, 2)",
  "SELECT repeat('x', 3000000)",
  "SELECT repeat('x', 1000000), repeat('y', 1000000), repeat('z', 1000000)",
  "SELECT replace(repeat('x', 30000), 'x', repeat('y', 30000))",
  "SELECT regexp_replace(repeat('x', 30000), 'x', repeat('y', 30000), 'g')",
  "SELECT lpad('', 1000000, 'x')",
  "WITH RECURSIVE r(s) AS (SELECT 'x'::text UNION ALL SELECT s || s FROM r) SELECT count(*) FROM r",
  "WITH RECURSIVE r(s) AS (SELECT 'x'::bytea UNION SELECT s || s FROM r) SELECT count(*) FROM r",
  "WITH RECURSIVE r(a, b) AS (SELECT 'x', 'y' UNION ALL SELECT b, concat(a, b) FROM r) SELECT count(*) FROM r",
  `SELECT pg_notify('c', 'p') FROM ${MANY_ROWS}`,
  `INSERT INTO t SELECT 1 FROM ${MANY_ROWS} ON CONFLICT DO NOTHING`,
  "INSERT INTO t SELECT generate_series(1, 1000) RETURNING id, repeat('x', 10000 + id)",
])("ends at the statement's limit: %s", (text) => {
  const message = expect.stringContaining("NORNICDB_QUERY_MEMORY_BYTES");
  expect(failureOf(text)).toMatchObject({ code: "53200", message });
  expectNothingHeld();
});

it.each([
  ["SELECT count(a) FROM (SELECT array_agg(g) AS a FROM $ GROUP BY g / 100) AS x", "1001"],
  ["SELECT cardinality(array_agg(g)) FROM $ GROUP BY g / 100 HAVING min(g) = 100000", "1"],
  ["SELECT array_agg(DISTINCT g % 2) FROM $", "{0,1}"],
  ["SELECT count(a) FROM (SELECT array_agg(g) OVER (ROWS 1 PRECEDING) AS a FROM $) AS x", "100000"],
  ["SELECT sum(length(repeat('x', 99999 + g))) FROM $ WHERE g <= 100", "10004950"],
])("counts only what is held at once: %s", (text, expected) => {
  expect(sql.show(text.replace("$", "generate_series(1, 100000) AS g"))).toBe(expected);
  expectNothingHeld();
});

it("names the total limit if other statements hold the memory, and still runs small ones", () => {
  const text = "SELECT cardinality(array_agg(g)) FROM generate_series(1, 10000) AS g";
  total.reserve(total.bytesMax);
  const message = expect.stringContaining("NORNICDB_QUERY_MEMORY_TOTAL_BYTES");
  expect(failureOf(text)).toMatchObject({ code: "53200", message });
  expect(sql.show("SELECT array_agg(g) FROM generate_series(1, 2) AS g")).toBe("{1,2}");
  total.release(total.bytesMax);
  expect(sql.show(text)).toBe("10000");
});

it.each([
  ["g", "200000 rows"],
  ["g, repeat('x', 100000)", "16777216 bytes"],
])("a large INSERT of (%s) ends at the write limit of %s", async (columns, limit) => {
  const large = await openSqlFixture([], { queryBytesMax: 128 * MIB, total: byteBudget(Infinity) });
  large.run("CREATE TABLE t (id int PRIMARY KEY, v text)");
  const error = failureOf(`INSERT INTO t SELECT ${columns} FROM ${MANY_ROWS}`, large);
  await large.close();
  expect(error).toMatchObject({ code: "54000", message: expect.stringContaining(limit) });
});
