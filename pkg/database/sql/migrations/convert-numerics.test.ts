import { afterEach, beforeEach, expect, it } from "vitest";
import { expectFixture } from "../../../../test/compat/formats/fixture.ts";
import { readStored } from "../../../../test/compat/formats/state-log.ts";
import { openSqlFixture, type SqlFixture } from "../../../../test/support/sql/sql-fixture.ts";
import type { ConversionStep } from "./convert-numerics.ts";

let sql: SqlFixture;
beforeEach(async () => {
  sql = await openSqlFixture([], undefined, 5);
});
afterEach(() => sql.close());

const stored = (query: string): string[] =>
  Object.values(readStored(sql.path, { query })).map(String);

/**
 * Stores values as released versions did. They encoded a `numeric` with a fraction, and its keys,
 * like a `float8`, so the tables are filled with that type and their definitions are then changed.
 */
function runAsReleased(statements: string): void {
  sql.run(statements);
  const rows = stored("SELECT key, data FROM rows_tables").map((row) => {
    const [key, data] = row.split(" | ") as [string, string];
    return { space: "tables", key, data: data.replaceAll("float8", "numeric") };
  });
  sql.replicate({ rows });
}

/** Raises the level and converts. `between` runs after each step. */
function convert(between: () => void = () => {}): readonly ConversionStep[] {
  sql.raiseLevel(6);
  const steps: ConversionStep[] = [];
  do {
    steps.push(sql.convertNumerics() as ConversionStep);
    between();
  } while (steps.at(-1)?.table !== undefined);
  return steps;
}

const keptIn = (steps: readonly ConversionStep[]): string[] =>
  steps.flatMap(({ collisions }) => collisions.map((one) => Object.values(one).join(" "))).sort();

function codeOf(statement: string): unknown {
  try {
    return sql.show(statement);
  } catch (error) {
    return (error as { code?: string }).code;
  }
}

it("an index declares a collation only from level 6 on", () => {
  const command = { rows: [{ space: "look_ups", key: "t_1", data: '["t","0 rtrim"]' }] };
  expect(() => sql.replicate(command)).toThrow("rows[0] is no look-up");
  sql.raiseLevel(6);
  sql.replicate(command);
  expect(stored("SELECT sql FROM sqlite_schema WHERE name = 'look_up_t_1'")[0]).toMatch(/RTRIM/);
});

it("SQ-21 converted rows show the same values, and match their unique and foreign keys", () => {
  runAsReleased(`
    CREATE TABLE parent (k float8 PRIMARY KEY, u float8 UNIQUE, v float8, a float8[]);
    CREATE TABLE child (k float8 REFERENCES parent ON UPDATE CASCADE, n int, PRIMARY KEY (k, n));
    CREATE TABLE leaf (k float8, n int, FOREIGN KEY (k, n) REFERENCES child ON UPDATE CASCADE);
    INSERT INTO parent VALUES
      (0.30000000000000004, 1234567890123456789, 0.7999999999999999, '{0.30000000000000004}'),
      (1.5, 1e-7, 'Infinity', null), (2.0000000000000004, 1e300, null, '{}');
    INSERT INTO child SELECT k, n FROM parent, generate_series(1, 2) n;
    INSERT INTO leaf SELECT k, 1 FROM parent;
    ALTER TABLE leaf ADD d float8 DEFAULT 1.1000000000000003`);
  const all = () =>
    ["parent", "child", "leaf"].map((table) => sql.show(`SELECT * FROM ${table} ORDER BY 1, 2`));
  const before = all();
  expect(before[0]).toMatch(/^0.3\|1234567890123460000\|0.8\|\{0.3\}\n1.5\|0.0000001\|Infinity/);
  expect(before[2]).toBe("0.3|1|1.1\n1.5|1|1.1\n2|1|1.1");
  const steps = convert(() => expect(all()).toEqual(before));
  expect(keptIn(steps)).toEqual([]);
  expect(steps.filter(({ isTableDone }) => isTableDone)).toHaveLength(3);
  expect(
    [
      "INSERT INTO parent VALUES (0.30)",
      "INSERT INTO parent VALUES (9, 1234567890123460000)",
      "INSERT INTO child VALUES (2, 1)",
      "DELETE FROM parent WHERE k = 0.3",
      "DELETE FROM child WHERE k = 2",
      "INSERT INTO child VALUES (0.30000000000000004, 3)",
      "INSERT INTO child VALUES (0.3, 3) RETURNING k",
      "UPDATE parent SET k = k + 10; SELECT k FROM leaf ORDER BY k",
    ].map(codeOf),
  ).toEqual(["23505", "23505", "23505", "23503", "23503", "23503", "0.3", "10.3\n11.5\n12"]);
});

it("SQ-21 keys that would collide keep their full digits, and are reported", () => {
  runAsReleased(`
    CREATE TABLE parent (k float8 PRIMARY KEY);
    CREATE TABLE child (k float8 REFERENCES parent, plain float8);
    CREATE TABLE other (k float8 UNIQUE);
    INSERT INTO parent VALUES (0.3), (0.30000000000000004), (0.7999999999999999),
      (0.8000000000000002), (1.1000000000000003), (1234567890123456789), (1234567890123457789);
    INSERT INTO child SELECT k, k FROM parent WHERE k > 0.3 AND k < 0.8;
    INSERT INTO other VALUES (0.30000000000000004)`);
  expect(keptIn(convert())).toEqual([
    "child k 0.3 0.30000000000000004",
    "child k 0.8 0.7999999999999999",
    "parent k 0.3 0.30000000000000004",
    "parent k 0.8 0.7999999999999999",
    "parent k 0.8 0.8000000000000002",
    "parent k 1234567890123460000 1234567890123456800",
    "parent k 1234567890123460000 1234567890123457800",
  ]);
  expect(sql.show("SELECT string_agg(k::text, ' ' ORDER BY k) FROM parent")).toBe(
    "0.3 0.30000000000000004 0.7999999999999999 0.8000000000000002 1.1 1234567890123456800 1234567890123457800",
  );
  expect(sql.show("SELECT k, plain FROM child JOIN parent USING (k) ORDER BY k")).toBe(
    "0.30000000000000004|0.3\n0.7999999999999999|0.8",
  );
  expect(sql.show("SELECT k FROM other")).toBe("0.3");
  expect(codeOf("DELETE FROM parent WHERE k = 0.30000000000000004")).toBe("23503");
  expect(codeOf("INSERT INTO parent VALUES (1234567890123456800)")).toBe("23505");
});

it("a jsonb value that SQLite built for a released version shows the same numbers", () => {
  sql.run("CREATE TABLE t (j jsonb); INSERT INTO t VALUES ('0')");
  const [table = ""] = stored("SELECT name FROM sqlite_schema WHERE name GLOB 'rows_t[0-9]*'");
  const json = '[1.0,0.33333333333333332,1.0e+21,"1.0 \\" 2.0"]';
  const row = { space: table.slice("rows_".length), key: "old", data: JSON.stringify([json]) };
  sql.replicate({ rows: [row] });
  convert();
  sql.run("UPDATE t SET j = '[1.0]' WHERE j = '0'");
  expect(sql.show("SELECT j FROM t ORDER BY j")).toBe(
    '[1.0]\n[1, 0.3333333333333333, 1000000000000000000000, "1.0 \\" 2.0"]',
  );
});

it("a table with two equal keys is reported, and does not hold up the others", () => {
  runAsReleased(`CREATE TABLE a (k float8 UNIQUE, n int); CREATE TABLE b (k float8);
    INSERT INTO a VALUES (1e18, 1); INSERT INTO b VALUES (0.5)`);
  sql.run("INSERT INTO a VALUES (1000000000000000000, 2)");
  const steps = convert();
  expect(steps.filter(({ isTableDone }) => isTableDone).map(({ table }) => table)).toEqual(["b"]);
  expect(steps.at(-1)?.duplicates).toMatchObject([{ table: "a", kept: "1000000000000000000" }]);
  sql.run("DELETE FROM a WHERE n = 2");
  expect(convert().at(-2)).toMatchObject({ table: "a", isTableDone: true });
});

it("converts a large table in steps, while its rows are written and moved", () => {
  runAsReleased(`CREATE TABLE t (id int PRIMARY KEY, u float8 UNIQUE, v float8);
    INSERT INTO t SELECT n, n + 0.1::float8 + 0.2::float8, n + 0.25 FROM generate_series(1, 4500) n`);
  let step = 0;
  const steps = convert(() => {
    step += 1;
    // A key that begins with a minus sorts before every converted row.
    sql.run(`UPDATE t SET id = -id WHERE id = ${1000 - step}`);
    sql.run(`UPDATE t SET v = v + 1e-20 WHERE id = ${step}`);
  });
  expect(steps.length).toBeGreaterThan(6);
  expect(sql.show("SELECT count(*), sum(u), sum(v - abs(id)) - 1125 FROM t")).toBe(
    `4500|10128600.0|0.${String(step).padStart(20, "0")}`,
  );
  expect(sql.show("SELECT id FROM t WHERE u = 999.30 AND v = 999.25")).toBe("-999");
  const [table] = stored("SELECT name FROM sqlite_schema WHERE name GLOB 'rows_t[0-9]*'");
  const numbers = `SELECT count(*) FROM ${table} WHERE 'real' IN (json_type(data, '$[1]'), json_type(data, '$[2]'))`;
  expect(stored(numbers)).toEqual(["0"]);
});

it("exact rows, keys and index declarations keep their bytes", () => {
  sql.raiseLevel(6);
  sql.run(`CREATE TABLE t (k numeric PRIMARY KEY, f float8, j jsonb, a numeric[]);
    INSERT INTO t VALUES (1.50, 'NaN', '{"b":1.50,"a":9007199254740993}', '{1.0,null}'),
      (-0.000000123, '-0', null, null), (12345678901234567890, null, null, null),
      (0.0, null, null, null), ('NaN', null, null, null), ('-Infinity', null, null, null)`);
  const [table = ""] = stored("SELECT name FROM sqlite_schema WHERE name GLOB 'rows_t[0-9]*'");
  const cases = readStored(sql.path, {
    row: `SELECT key, data FROM ${table}`,
    index: `SELECT replace(data, '${table.slice("rows_".length)}', 't') FROM rows_look_ups ORDER BY key`,
    "exact columns": "SELECT instr(data, '\\\"isExact\\\":true') > 0 FROM rows_tables",
  });
  expectFixture("sql-numerics", cases);
});
