import { afterEach, beforeEach, expect, it } from "vitest";
import { seededRandom } from "../../../../test/support/index.ts";
import { openQueryFixture, type QueryFixture } from "../../../../test/support/query-fixture.ts";
import { systemTimers } from "../../../runtime/node/index.ts";
import type { PlanStep } from "../../cypher/index.ts";

let room: QueryFixture;
beforeEach(async () => {
  room = await openQueryFixture();
});
afterEach(() => room.close());

const LONG = "x".repeat(150);
/** Several adjacent values of every property type. */
const VALUES = [
  ..."0 1 -1 2 1.0 1.5 -0.0 1e300 9007199254740991 9007199254740992 9007199254740993".split(" "),
  ..."9007199254740992.0 -9007199254740993 (0.0/0.0) (1.0/0.0) (-1.0/0.0) true false".split(" "),
  ..."'' 'a' 'ab' 'b' 'é' '\uffee' '😀' '😀a' '😁' 'a\\u0000' 'a\\u0000b' '1'".split(" "),
  ...[`'${LONG}'`, `'${LONG}a'`, `'${LONG}b'`, `['${LONG}', 1]`],
  ..."[] [1] [1,2] [1.0] ['a'] [2] date('2026-01-31') date('2025-12-31')".split(" "),
  ..."datetime('2026-01-31T10:00Z') datetime('2026-01-31T11:00+01:00')".split(" "),
  ..."datetime('2026-01-31T09:59:59.999999999Z') localdatetime('2026-01-31T10:00')".split(" "),
  ..."time('10:00Z') time('11:00+01:00') time('10:00+01:00') localtime('10:00')".split(" "),
  ..."duration('P1M') duration('P30D') point({x:1,y:2}) point({x:1,y:1})".split(" "),
];

const random = seededRandom(Number(process.env.SIM_SEED ?? 5));
const below = (bound: number) => random.below(bound);
const value = () => (below(25) === 0 ? "null" : (VALUES[below(VALUES.length)] as string));
const pick = <T>(...items: readonly T[]): T => items[below(items.length)] as T;

function condition(): string {
  const key = pick("n.a", "n.a", "n.b", "n.c");
  const sign = pick("<", "<=", ">", ">=");
  return pick(
    () => `${key} ${sign} ${value()}`,
    () => `${value()} ${sign} ${key}`,
    () => `${value()} <= ${key} < ${value()}`,
    () => `${key} > ${value()} AND ${key} <= ${value()}`,
    () => `${key} = ${value()}`,
    () => `${key} IN [${value()}, ${value()}, ${value()}]`,
    () => `${key} STARTS WITH ${pick("''", "'a'", "'😀'", `'${LONG}'`, "'a\\u0000'", "null")}`,
    () => `(n.a = ${value()} OR ${pick("n.a", "n.b")} = ${value()} OR n.a IN [${value()}])`,
    () => `n.b = ${value()} AND n.c ${sign} ${value()}`,
    () => `n.b = ${value()} AND n.c = ${value()}`,
    () => `${key} IS NOT NULL`,
  )();
}

function statement(): string {
  const where = below(3) === 0 ? `${condition()} AND ${condition()}` : condition();
  const key = pick("a", "b", "c");
  return pick(
    () => `MATCH (n:P) WHERE ${where} RETURN n.id AS id ORDER BY id`,
    () => `UNWIND [${value()}, ${value()}] AS v MATCH (n:P {a: v}) RETURN n.id AS id ORDER BY id`,
    () => `UNWIND [1, 2] AS v MATCH (n:P) WHERE ${where} RETURN n.id AS id, v ORDER BY id, v`,
    () =>
      `MATCH (n:P) WHERE n.${key} IS NOT NULL AND ${where}
       RETURN n.id AS id ORDER BY n.${key} ${pick("", "DESC")}, id ${pick("", "SKIP 2")} LIMIT ${below(9)}`,
    () => {
      const cursor = value();
      const [sign, direction] = pick([">", ""], ["<", "DESC"]);
      return `MATCH (n:P) WHERE n.b ${sign} ${cursor} OR (n.b = ${cursor} AND n.c ${sign} ${value()})
        RETURN n.id AS id ORDER BY n.b ${direction}, n.c ${direction}, id LIMIT ${below(9)}`;
    },
  )();
}

const create = () => {
  const values = ["a", "b", "c"].map((name) => (below(5) === 0 ? "" : `, ${name}: ${value()}`));
  return (id: number) => `(:P {id: ${id}${values.join("")}})`;
};

it("QU-27 an index changes no query result, for any value type", async () => {
  const nodes = Array.from({ length: 200 }, (_, id) => create()(id));
  await room.rows(`CREATE ${nodes.join(", ")}`);
  const statements = Array.from({ length: Number(process.env.SIM_OPERATIONS ?? 150) }, statement);
  const before: (readonly unknown[])[] = [];
  for (const text of statements) before.push(await room.rows(text));
  expect(before.filter((rows) => rows.length > 0).length).toBeGreaterThan(statements.length / 3);
  await room.rows("CREATE INDEX FOR (n:P) ON (n.a)");
  await room.rows("CREATE INDEX FOR (n:P) ON (n.b, n.c)");
  for (const [at, text] of statements.entries())
    expect([text, await room.rows(text)]).toEqual([text, before[at]]);
});

const leafOf = (step?: PlanStep): PlanStep =>
  step?.children[0] ? leafOf(step.children[0]) : step!;

async function planOf(text: string): Promise<string> {
  const format = { kind: "json", jsonFormat: "readable" } as const;
  const result = await room.queries.run(`EXPLAIN ${text}`, {}, format);
  const { summary } = await result.fetch(-1);
  const { operator, details } = leafOf(summary?.plan);
  return `${operator} ${details}`;
}

it("uses an index for comparisons, prefixes, disjunctions, top-N queries and parts of a composite key", async () => {
  await room.rows("UNWIND range(1, 2000) AS i CREATE (:P {a: i, b: i % 10, c: -i, s: 'n' + i})");
  for (const on of ["n.a", "n.b, n.c", "n.s"]) await room.rows(`CREATE INDEX FOR (n:P) ON (${on})`);
  const range = "NodeIndexSeekByRange n:P";
  for (const [where, plan] of [
    ["n.a < 3", `${range}(a)`],
    ["2 <= n.a AND n.a < 4", `${range}(a)`],
    ["n.s STARTS WITH 'n19'", `${range}(s)`],
    ["n.b = 3", "NodeIndexSeek n:P(b, c)"],
    ["n.b = 3 AND n.c < -1900", `${range}(b, c)`],
    ["n.b = 3 AND n.c = -13", "NodeIndexSeek n:P(b, c)"],
    ["n.a IN [1, 2]", "NodeIndexSeek n:P(a)"],
    ["n.a = 1 OR n.s = 'n3'", "NodeIndexSeek n:P(a) or n:P(s)"],
  ]) {
    expect(await planOf(`MATCH (n:P) WHERE ${where} RETURN n`)).toContain(plan);
  }
  const both = "MATCH (n:P)-->(m:P) WHERE n.a > 0 AND m.s = 'n3' RETURN n";
  expect(await planOf(both)).toContain("NodeIndexSeek m:P(s)");
  const first = "MATCH (n:P) WHERE n.a IS NOT NULL RETURN n.a ORDER BY n.a DESC LIMIT 3";
  expect(await planOf(first)).toContain(`${range}(a)`);
  const format = { kind: "json", jsonFormat: "readable" } as const;
  const result = await room.queries.run(`PROFILE ${first}`, {}, format);
  const { summary } = await result.fetch(-1);
  expect(leafOf(summary?.plan).rows).toBeLessThan(10);
});

it("a statement can wait for index backfill", async () => {
  await room.close();
  room = await openQueryFixture({ timers: systemTimers });
  await room.rows("UNWIND range(1, 3000) AS i CREATE (:P {a: i})");
  await room.rows("CREATE INDEX FOR (n:P) ON (n.a)");
  const show = "SHOW INDEXES YIELD state, populationPercent";
  expect(await room.rows(show)).toEqual([["POPULATING", expect.any(Number)]]);
  await expect(room.rows("CALL db.awaitIndexes(0)")).rejects.toThrow("after 0 s");
  await room.rows("CALL db.awaitIndex('index_P_a')");
  expect(await room.rows(show)).toEqual([["ONLINE", 100]]);
});

it.each(["'absent'", "null"])("db.awaitIndex(%s) fails", async (name) => {
  await expect(room.rows(`CALL db.awaitIndex(${name})`)).rejects.toMatchObject({
    code: "Neo.ClientError.Schema.IndexNotFound",
  });
});
