import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { commandOf, EngineFixture } from "../../../../test/support/sql/engine-fixture.ts";
import type { RowAddress } from "../dml/write-set.ts";
import { type LockTable, TABLE_LOCK_MODES } from "../parser/ast.ts";
import { resolveLockTable, type TableLock } from "./table-locks.ts";

let engine: EngineFixture;
beforeAll(async () => {
  engine = await EngineFixture.open();
  engine.run(
    "CREATE TABLE p (id int PRIMARY KEY, u int UNIQUE, v int)",
    "CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p ON DELETE CASCADE, v int)",
    "CREATE TABLE t (id int PRIMARY KEY, v int)",
    "CREATE INDEX t_v ON t (v)",
    "CREATE VIEW v1 AS SELECT id FROM p",
    "CREATE VIEW v2 AS SELECT id FROM v1",
    "INSERT INTO p VALUES (1, 10, 0), (2, 20, 0)",
    "INSERT INTO c VALUES (1, 1, 0)",
  );
});
afterAll(() => engine.close());

const shown = (locks: readonly TableLock[]) =>
  locks.map(({ table, mode }) => `${table}: ${mode}`).sort();
const keys = (rows: readonly RowAddress[]) =>
  rows.map(({ space, key }) => `${engine.nameOf(space)} ${key}`).sort();

describe("LOCK TABLE", () => {
  const resolve = (text: string) =>
    resolveLockTable(commandOf(text) as LockTable, engine.catalog());

  it.each(TABLE_LOCK_MODES)("parses the mode %s", (mode) => {
    expect(commandOf(`LOCK TABLE t IN ${mode} MODE NOWAIT`)).toMatchObject({ mode, noWait: true });
  });

  it("defaults to ACCESS EXCLUSIVE and rejects an unknown mode", () => {
    expect(commandOf("LOCK t")).toMatchObject({ mode: "access exclusive", noWait: false });
    expect(() => commandOf("LOCK t IN ROW MODE")).toThrow("syntax error");
  });

  it("resolves names in order, and a view to everything that it reads", () => {
    expect(resolve("LOCK ONLY public.t, c *, v2, t")).toEqual(["t", "c", "v2", "v1", "p"]);
  });

  it("rejects unknown tables, catalogs and the graph", () => {
    expect(() => resolve("LOCK missing")).toThrow("does not exist");
    expect(() => resolve("LOCK pg_class")).toThrow("not supported");
    expect(() => resolve("LOCK nodes")).toThrow("not supported");
  });
});

describe("table locks", () => {
  it("lists the relations that a query reads, and the tables of FOR UPDATE", () => {
    const query = engine.prepare("SELECT (SELECT max(id) FROM v2) FROM t, c FOR UPDATE OF t");
    expect(query?.tablesRead.toSorted()).toEqual(["c", "p", "t", "v1", "v2"]);
    expect(shown(query?.tableLocks ?? [])).toEqual(["t: row share"]);
  });

  it.each<[string, ...string[]]>([
    ["UPDATE t SET v = 1 WHERE false", "t: row exclusive"],
    ["INSERT INTO c VALUES (2, 1, 0)", "c: row exclusive", "p: row share"],
    ["UPDATE c SET v = 1", "c: row exclusive"],
    ["DELETE FROM p WHERE id = 1", "c: row exclusive", "p: row exclusive"],
    ["CREATE TABLE n (p int REFERENCES p)", "n: access exclusive", "p: share row exclusive"],
    ["CREATE INDEX ON t (id, v)", "t: share"],
    ["CREATE UNIQUE INDEX ON p (v)", "p: share"],
    ["DROP INDEX t_v", "t: access exclusive"],
    ["CREATE VIEW n AS SELECT id FROM t", "n: access exclusive", "t: access share"],
    [
      "ALTER TABLE t ADD FOREIGN KEY (v) REFERENCES p",
      "p: share row exclusive",
      "t: share row exclusive",
    ],
    [
      "ALTER TABLE t RENAME TO n",
      "n: access exclusive",
      "t: access exclusive",
      "t: share row exclusive",
    ],
    ["TRUNCATE p CASCADE", "c: access exclusive", "p: access exclusive"],
    ["DROP VIEW v1 CASCADE", "v1: access exclusive", "v2: access exclusive"],
    ["DROP TABLE c", "c: access exclusive", "p: access exclusive"],
    ["COMMENT ON TABLE t IS 'x'", "t: share row exclusive"],
    ["ANALYZE t", "t: share update exclusive"],
  ])("%s", (text, ...locks) => {
    expect(shown(engine.execute(text).writeSet.tableLocks)).toEqual(locks);
  });

  it.each(["ALTER TABLE t RENAME TO old", "DROP TABLE t", "TRUNCATE t"])(
    "%s cannot commit after a concurrent insert that took no lock",
    (text) => {
      const { writeSet } = engine.execute(text);
      engine.run("INSERT INTO t SELECT count(*), 0 FROM t");
      expect(engine.commit(writeSet)).toBe(false);
    },
  );
});

describe("write intent", () => {
  it("keeps a row that an UPDATE leaves unchanged, but not its index entries", () => {
    expect(keys(engine.execute("UPDATE p SET v = v WHERE id = 1").writeSet.rows)).toEqual(["p 1"]);
  });

  it("locks the conflicting row of DO UPDATE whose condition fails", () => {
    const upsert = "INSERT INTO p VALUES (9, 10, 0) ON CONFLICT (u) DO UPDATE SET v = 1 WHERE";
    const { writeSet } = engine.execute(`${upsert} p.v = 5`);
    expect([writeSet.rows, keys(writeSet.lockedRows)]).toEqual([[], ["p 1"]]);
    expect(keys(writeSet.reads)).toEqual(["p 1", "p_u_key 10"]);
    expect(engine.execute(`${upsert} p.v = 0`).writeSet.lockedRows).toEqual([]);
  });

  it("reports the rows that make an insert fail or do nothing", () => {
    const failed = engine.execute("INSERT INTO p VALUES (9, 10, 0)");
    expect(failed.error).toMatchObject({ code: "23505" });
    expect(keys(failed.writeSet.conflictingRows)).toEqual(["p 1", "p_u_key 10"]);
    const skipped = engine.execute("INSERT INTO p VALUES (2, 0, 0) ON CONFLICT DO NOTHING");
    expect(keys(skipped.writeSet.conflictingRows)).toEqual(["p 2"]);
  });
});
