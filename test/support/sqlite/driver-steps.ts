/** Seeded call sequences for each driver, which `test/harness/workloads/driver-traces.cjs` runs. */

import * as fc from "fast-check";
import { expect } from "vitest";
import { scaled } from "../lane-sampling.ts";

export const SEED = Number(process.env.SIM_SEED ?? 1);

const oneOf = fc.constantFrom;
const key = fc.integer({ min: 1, max: 9 });
const value = fc.oneof(
  { weight: 3, arbitrary: key },
  {
    weight: 6,
    arbitrary: oneOf(
      null,
      undefined,
      0.5,
      -0,
      2 ** 31,
      Number.NaN,
      "",
      "bad",
      "é'😀",
      "1",
      2n ** 62n + 1n,
      Buffer.of(),
      Buffer.of(0, 255),
    ),
  },
  oneOf(true, new Date(5), /x/, 2n ** 64n, new Uint16Array([258])),
);
const call = (sql: string, ...args: fc.Arbitrary<unknown>[]) =>
  fc.record({ sql: fc.constant(sql), args: fc.tuple(...args) });
const named = (...names: string[]) =>
  fc.record(Object.fromEntries(names.map((name) => [name, value])), { noNullPrototype: true });
const anyOf = (list: string) => fc.oneof(...list.split(/\s*\|\s*/).map((sql) => call(sql)));

const STATEMENTS = [
  call("INSERT INTO p (v, t) VALUES (?, ?)", value, value),
  call("REPLACE INTO p VALUES (?, ?, ?) RETURNING *", fc.tuple(key, value, value)),
  call("INSERT OR ROLLBACK INTO c VALUES (?, ?)", key, value),
  call("INSERT OR FAIL INTO c VALUES (last_insert_rowid(), 1), (?, ?)", key, value),
  call("UPDATE p SET t = ? WHERE id > ?;", value, key),
  call("DELETE FROM p WHERE id > ? -- comment", key),
  call("SELECT *, typeof(v) FROM p WHERE id >= ? ORDER BY id", key),
  call("SELECT p.v, c.v, 1 + 1 FROM c LEFT JOIN p ON id = p ORDER BY c.rowid DESC LIMIT 5"),
  call("SELECT ?, typeof(?)", fc.array(value, { minLength: 1, maxLength: 3 })),
  call("SELECT last_insert_rowid(), changes()"),
  anyOf("BEGIN | BEGIN IMMEDIATE | BEGIN DEFERRED TRANSACTION | SAVEPOINT a"),
  anyOf("COMMIT | ROLLBACK | END | RELEASE a | ROLLBACK TO a"),
  anyOf(
    "CREATE TABLE x (a INT) | ALTER TABLE x ADD b DEFAULT 1 | ALTER TABLE x DROP b | INSERT INTO x (a) VALUES (1) | SELECT * FROM x LIMIT 2",
  ),
  anyOf(`PRAGMA foreign_keys | PRAGMA busy_timeout | PRAGMA user_version | PRAGMA user_version = 7 | PRAGMA table_info(x)
    | PRAGMA cache_size = 100 | SELECT * FROM pragma_foreign_keys | SELECT name FROM sqlite_master ORDER BY 1`),
  anyOf("SELEC 1 | SELECT nothing_here FROM p | DELETE FROM missing | SELECT 1; SELECT 2"),
];

const wrapper = oneOf("none", "none", "none", "commit", "throw");

const STEPS = {
  "better-sqlite3": fc.record({
    statement: fc.oneof(
      ...STATEMENTS,
      call("INSERT INTO p (v, t) VALUES (@a, :b)", fc.oneof(named("a", "b"), named("a"), value)),
      call("SELECT :a, ?, $a, :b", named("a", "b"), value),
    ),
    method: oneOf("run", "get", "all", "iterate", "bind", "columns", "exec"),
    mode: oneOf("safeIntegers", "pluck", "raw", "expand", undefined),
    wrapper,
  }),
  "node:sqlite": fc
    .record({
      statement: fc.oneof(
        ...STATEMENTS,
        call("REPLACE INTO p VALUES (?, ?, ?) RETURNING *", key, value, value),
        call(
          "INSERT INTO p (v, t) VALUES (@a, :b)",
          fc.oneof(named("a", "b"), named("@a", ":b"), named("a"), named("a", "c"), value),
        ),
        call("SELECT :a AS x, ? AS y, $a AS z", fc.oneof(named(":a", "$a"), named("a")), value),
        call("SELECT ?2, typeof(?1)", value, value),
      ),
      method: oneOf("run", "get", "all", "iterate", "columns", "exec"),
      mode: oneOf(
        "setReadBigInts",
        "setReturnArrays",
        "setAllowBareNamedParameters",
        "setAllowUnknownNamedParameters",
        undefined,
        undefined,
      ),
      wrapper,
    })
    // The original also fails for a large integer in a column that a later one of its name hides.
    .filter(
      ({ statement, mode }) => !statement.sql.includes("p.v, c.v") || /Big|Arrays/.test(`${mode}`),
    ),
  libsql: fc
    .record({
      statement: fc.oneof(
        ...STATEMENTS,
        call("INSERT INTO p (v, t) VALUES (@a, :b)", fc.oneof(named("a", "b"), named("a"))),
        call("SELECT :a AS x, ? AS y, $a AS z", value, value, value),
        call("SELECT ?2, typeof(?1)", fc.oneof(named("1", "2"), fc.tuple(value, value))),
      ),
      method: oneOf("run", "get", "all", "iterate", "columns", "exec"),
      mode: oneOf("safeIntegers", "pluck", "raw", undefined, undefined),
      wrapper,
    })
    // The real addon panics at a boolean.
    .filter(({ statement }) => !fc.stringify(statement.args).includes("true")),
  sqlite3: fc
    .record({
      statement: fc.oneof(
        ...STATEMENTS,
        call(
          "INSERT INTO p (v, t) VALUES ($1, :b)",
          fc.oneof(named("$1", ":b"), named("2"), named("b"), value),
        ),
        call("SELECT :a, ?3, $a", named(":a", "$a", "3")),
        anyOf(
          `SELECT "it's", "v" AS "w", (SELECT "w") AS s FROM p WHERE t <> "podcast" ORDER BY id | INSERT INTO c ("v") VALUES ("v")`,
        ),
      ),
      method: oneOf("run", "get", "all", "each", "map", "exec", "prepare"),
    })
    // The real `run()` stops at the first row, and so reports the previous statement's `changes`.
    .filter(({ method, statement }) => method !== "run" || !statement.sql.includes("RETURNING")),
};

export type DriverName = keyof typeof STEPS;

export const stepsOf = (driver: DriverName, seed = SEED): Promise<unknown[]> =>
  fc.sample<unknown>(STEPS[driver], { seed, numRuns: scaled(400, 5_000) });

/** Reports the first difference, because the later ones follow from it. */
export function expectSameTrace(
  actual: readonly string[],
  expected: readonly string[],
  steps: readonly unknown[],
  label = "",
): void {
  expect(expected.length).toBeGreaterThanOrEqual(steps.length);
  for (const [at, one] of expected.entries()) {
    const step = expected.length === steps.length ? fc.stringify(steps[at]) : "";
    expect(actual[at], `${label} ${at}: ${step}`).toBe(one);
  }
  expect(actual).toHaveLength(expected.length);
}
