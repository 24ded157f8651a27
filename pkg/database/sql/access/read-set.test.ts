import { afterAll, beforeAll, expect, it } from "vitest";
import { EngineFixture, seededChoice } from "../../../../test/support/sql/engine-fixture.ts";
import type { PreparedDml, PreparedQuery } from "../prepare.ts";
import type { Cell } from "../types/arrays.ts";
import { type Read, readSetOf } from "./read-set.ts";
import type { StatementAccess } from "./statement-access.ts";

let engine: EngineFixture;
beforeAll(async () => {
  engine = await EngineFixture.open();
  engine.run(
    "CREATE TABLE a (id int PRIMARY KEY, u int UNIQUE, v int)",
    "CREATE TABLE b (id int, u int, v int REFERENCES a ON DELETE SET NULL, PRIMARY KEY (id, u))",
    "CREATE VIEW w AS SELECT id, u, v FROM a WHERE id IN (0, 1)",
    `CREATE TABLE k (n numeric(4, 1) UNIQUE, s varchar(2) UNIQUE, d date UNIQUE, f float8 UNIQUE,
       big bigint UNIQUE, y bytea UNIQUE)`,
    "INSERT INTO a VALUES (1, 2, 0)",
  );
});
afterAll(() => engine.close());

const readsOf = (text: string, parameters: Record<string, Cell> = {}) =>
  readSetOf(engine.prepare(text) as StatementAccess, parameters, engine.source);
const shown = (reads: readonly Read[]) =>
  reads.map(({ space, key }) => `${engine.nameOf(space)} ${key ?? "*"}`).sort();

it.each<[string, ...string[]]>([
  ["SELECT * FROM a WHERE id = 7", "a 7"],
  ["SELECT * FROM a WHERE v > 0 AND $1 = id", "a 5"],
  ["SELECT * FROM a WHERE id IN (1, '2', -3, NULL, 4.0)", "a -3", "a 1", "a 2", "a 4"],
  ["SELECT * FROM a WHERE id = $1 OR id = ANY($2)", "a 5", "a 8", "a 9"],
  ["SELECT * FROM a WHERE u IN (2, 3)", "a 1", "a_u_key 2", "a_u_key 3"],
  ["SELECT * FROM a WHERE id = 1 FOR UPDATE", "a 1"],
  ["SELECT * FROM b WHERE u IN (1, 2) AND id = 3", "b 3,1", "b 3,2"],
  ["SELECT * FROM b WHERE (id, u) IN ((1, 2), (3, 4))", "b 1,2", "b 3,4"],
  ["SELECT * FROM w", "a 0", "a 1"],
  ["UPDATE a SET v = (SELECT v FROM a WHERE id = 2) WHERE id = 1", "a 1", "a 2"],
  ["SELECT * FROM a LEFT JOIN b ON a.id = 1 AND b.id = 2 AND b.u = 3", "a *", "b 2,3"],
  ["SELECT * FROM a WHERE id = 1 OR v = 1", "a *"],
  ["SELECT * FROM b WHERE id = 1", "b *"],
  ["SELECT (SELECT count(*) FROM b WHERE a.id = 1 AND u = 1) FROM a", "a *", "b *"],
  ["SELECT * FROM k WHERE n = 1.0 OR n = 1.25", "k_n_key 1", "k_n_key 1.25"],
  ["SELECT * FROM k WHERE s = 'long' OR f = 2", "k_f_key 2.0", 'k_s_key "long"'],
  ["SELECT * FROM k WHERE d = '1970-01-03' OR y = '\\x01'", "k_d_key 2", 'k_y_key "01"'],
  ["SELECT * FROM k WHERE d = '1970-01-03'::timestamp", "k *"],
  ["SELECT * FROM k WHERE big = 9007199254740993", "k_big_key 9007199254740993"],
  ["SELECT * FROM k WHERE big = 1e18", "k_big_key 1000000000000000000"],
])("the read set of %s", (text, ...reads) => {
  expect(shown(readsOf(text, { p1: 5n, p2: "[8,9]" }).reads)).toEqual(reads);
});

it("flags a read of the graph", () => {
  expect(readsOf("SELECT (SELECT count(*) FROM edges)").readsGraph).toBe(true);
  expect(readsOf("SELECT * FROM a, pg_class").readsGraph).toBe(false);
});

function generator(seed: number) {
  const pick = seededChoice(seed);
  const value = () => pick("0", "1", "2", "0", "1", "2", "1.0", "'1'", "NULL");
  const number = (): string => pick("0", "1", "2");
  const table = () => pick("a", "a", "b", "w");
  const condition = (names: readonly string[], depth: number): string => {
    const column = () => `${pick(...names)}.${pick("id", "id", "u", "v")}`;
    const inner = () => condition(names, depth - 1);
    const name = pick(...names);
    const leaves = [
      () => `${column()} = ${value()}`,
      () => `${column()} ${pick("IN", "IN", "NOT IN")} (${value()}, ${number()})`,
      () => `(${name}.id, ${name}.u) = (${value()}, ${value()})`,
      () => `${column()} = ${pick("ANY", "ALL")} (ARRAY[${number()}, ${number()}])`,
      () => `${column()} ${pick("=", "<", "IS NOT DISTINCT FROM")} ${column()}`,
    ];
    const nested = [
      () => `(${inner()} ${pick("AND", "AND", "OR")} ${inner()})`,
      () => `(${inner()} AND ${inner()})`,
      () => `NOT (${inner()})`,
      () =>
        `EXISTS (SELECT FROM ${table()} s${depth} WHERE ${condition([...names, `s${depth}`], 0)})`,
    ];
    return pick(...leaves, ...(depth > 0 ? nested : []))();
  };
  const where = (...names: string[]) => condition(names, 2);
  const join = () => pick("JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN");
  const pair = () => `${table()} x ${join()} ${table()} y ON ${where("x", "y")}`;
  const row = () => `(${number()}, ${number()}, ${pick("0", "1", "NULL")})`;
  const write = () =>
    pick(
      () => `INSERT INTO ${pick("a", "b")} VALUES ${row()}`,
      () =>
        `INSERT INTO a VALUES ${row()} ON CONFLICT (${pick("id", "u")}) DO UPDATE SET v = a.v + 1`,
      () => `INSERT INTO b VALUES ${row()} ON CONFLICT DO NOTHING`,
      () =>
        `UPDATE ${pick("a", "b")} x SET ${pick("id", "u", "v")} = ${number()} WHERE ${where("x")}`,
      () => `DELETE FROM ${pick("a", "b")} x WHERE x.id = ${number()}`,
    )();
  const statement = () =>
    pick(
      write,
      () => `SELECT * FROM ${table()} x WHERE ${where("x")}`,
      () => `SELECT * FROM ${pair()} WHERE ${where("x", "y")}`,
      () => `SELECT * FROM ${pair()} ${join()} a z ON ${where("x", "y", "z")}`,
      () => `WITH q AS (SELECT * FROM a x WHERE ${where("x")}) SELECT * FROM q WHERE ${where("q")}`,
      () =>
        `SELECT * FROM a x, LATERAL (SELECT v FROM b y WHERE ${where("x", "y")}) l WHERE ${where("x")}`,
    )();
  return { write, statement };
}

it.each([1, 2])("a write that changes a result touches its read set (seed %i)", (seed) => {
  const { write, statement } = generator(seed);
  const plans = new Map<string, PreparedQuery | PreparedDml>();
  const observe = (text: string) => {
    const prepared = plans.get(text) ?? (engine.prepare(text) as PreparedQuery | PreparedDml);
    plans.set(text, prepared);
    const { rows, error, writeSet } = engine.execute(prepared);
    if (error !== undefined) expect(Object(error).code, `${text}: ${error}`).toMatch(/^23/);
    const result = JSON.stringify([rows.map(String).sort(), Object(error).code]);
    return {
      text,
      result,
      reads: [...readSetOf(prepared, {}, engine.source).reads, ...writeSet.reads],
    };
  };
  let changesByKey = 0;
  for (let round = 0; round < 6; round += 1) {
    let observed = Array.from({ length: 25 }, () => observe(statement()));
    for (let step = 0; step < 15; step += 1) {
      const text = write();
      const { writeSet, error } = engine.execute(text);
      if (error !== undefined || writeSet.rows.length === 0) continue;
      expect(engine.commit(writeSet)).toBe(true);
      observed = observed.map((before) => {
        const after = observe(before.text);
        if (after.result === before.result) return after;
        const touched = before.reads.filter(({ space, key }) =>
          writeSet.rows.some((row) => row.space === space && (key ?? row.key) === row.key),
        );
        expect(touched, `${before.text}\nafter ${text}`).not.toEqual([]);
        if (touched.every(({ key }) => key !== undefined)) changesByKey += 1;
        return after;
      });
    }
  }
  // Scans alone would pass too.
  expect(changesByKey).toBeGreaterThan(20);
});
