import Database from "better-sqlite3";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { Entries, type PlainCommand } from "../../../test/contract/entries.ts";
import { command, outcomeOf, Replica, sqlCommand } from "../../../test/support/sqlite/replica.ts";
import { contentOf } from "../../../test/support/sqlite/workload.ts";
import { checkLasting, classify, classifyWrite } from "../sql/classify.ts";
import type { SqlParam } from "../values.ts";

const MAX = "9223372036854775807";
const Timestamp = "2020-02-29T03:04:05.678Z";
const series = (count: number) =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${count})`;

describe("two replicas, of which one restarts before every entry", () => {
  let steady: Replica;
  let restarting: Replica;
  let log: Entries;

  beforeEach(() => {
    steady = new Replica();
    restarting = new Replica();
    log = new Entries();
  });
  afterEach(() => {
    steady.destroy();
    restarting.destroy();
  });

  function apply(...commands: PlainCommand[]): unknown[] {
    const entries = commands.map((one) => log.plain(one, { Timestamp }));
    const results = steady.apply(entries);
    for (const [at, entry] of entries.entries()) {
      restarting.restart();
      expect(restarting.apply([entry])).toEqual([results[at]]);
    }
    expect(contentOf(restarting.file)).toEqual(contentOf(steady.file));
    return results.map(outcomeOf);
  }

  /** @returns the first row, or the error */
  function run(sql: string, ...params: SqlParam[]): unknown {
    const [outcome] = apply(sqlCommand({ sql, params })) as [string | [[0, 0, unknown[]]]];
    return typeof outcome === "string" ? outcome : outcome[0][2][0];
  }
  const migrate = (script: string, number = 1) => apply(command(["migrate", number, script]))[0];

  function tamper(sql: string): void {
    new Database(steady.file).exec(sql).close();
  }

  it("take every spelling of the current time from the entry", () => {
    const times = {
      current_timestamp: "2020-02-29 03:04:05",
      "current_date || current_time": "2020-02-2903:04:05",
      '"DATE"()': "2020-02-29",
      "date('n' || 'OW', '+1 year', 'floor')": "2021-02-28",
      "date(x'6e6f77')": "2020-02-29",
      "date('now' || char(0) || 'x')": "2020-02-29",
      "time('subsec')": "03:04:05.678",
      "time('now', 'utc')": "03:04:05",
      "strftime('%f')": "05.678",
      "strftime('now', '2000-01-01')": "now",
      "strftime()": null,
      "date(NULL)": null,
      "typeof(unixepoch())": "integer",
      "unixepoch('subsecond')": Date.parse(Timestamp) / 1_000,
      "timediff('2020-03-01', ?)": "+0000-00-00 20:55:54.322",
    };
    expect(run(`SELECT ${Object.keys(times)}`, "now")).toEqual(Object.values(times));
  });

  it("get equal times and random values in defaults, triggers and views", () => {
    migrate(`CREATE TABLE t (a DEFAULT (random()), b DEFAULT (randomblob('600')), c DEFAULT CURRENT_DATE, d);
      CREATE VIEW v AS SELECT random() || julianday() AS d;
      CREATE TRIGGER g AFTER INSERT ON t BEGIN UPDATE t SET d = (SELECT d FROM v) WHERE rowid = new.rowid; END`);
    const insert = sqlCommand(`${series(50)} INSERT INTO t (d) SELECT i FROM n ORDER BY random()`);
    apply(insert, insert, sqlCommand("INSERT OR ROLLBACK INTO t (rowid) VALUES (1)"));
    expect(
      run("SELECT count(DISTINCT a), count(DISTINCT b), count(DISTINCT d), c, length(b) FROM t"),
    ).toEqual([100, 100, 100, "2020-02-29", 600]);
  });

  it("reject what depends on the time zone or the SQLite version", () => {
    for (const modifier of ["localtime", "utc", "end of month", "weekday -1"]) {
      expect(run("SELECT date('2020-01-01', upper(?))", modifier)).toContain(`'${modifier}'`);
    }
    expect(run("SELECT date('2020-01-01T24:00')")).toContain("SQLite version");
    run("CREATE VIEW v AS SELECT sqlite_version()");
    expect(run("SELECT * FROM v")).toContain("sqlite_version() in a write");
    expect(run("SELECT hex(?), hex('\udc00')", "\ud800")).toEqual(["EFBFBD", "EFBFBD"]);
  });

  it("keep the current time out of indexes, constraints and generated columns", () => {
    migrate(`CREATE TABLE t (a DEFAULT (date('now')), b CHECK (time(t.b) <> ''), c, d AS (date(c)), e);
      CREATE INDEX i ON t (date(a))`);
    expect(run("INSERT INTO t (e) VALUES ('now') RETURNING a")).toEqual(["2020-02-29"]);
    expect(run("UPDATE t SET a = e")).toContain("date() in an index");
    expect(run("INSERT INTO t (b) VALUES ('now')")).toContain("time() in a CHECK constraint");
    expect(run("ALTER TABLE t RENAME c TO f")).toBeUndefined();
    expect(run("UPDATE t SET f = e")).toContain("date() in a generated column");
    expect(run("CREATE INDEX j ON t (date(e))")).toContain("date() in an index");
  });

  it("keep last_insert_rowid() and changes()", () => {
    run("CREATE TABLE t (a)");
    run("INSERT INTO t (rowid) VALUES (5), (6), (9007199254740993)");
    run("INSERT INTO t (rowid) VALUES (7), (7)");
    expect(run("SELECT last_insert_rowid(), changes()")).toEqual([9007199254740993n, 3]);
    run("DELETE FROM t WHERE a");
    expect(run("SELECT changes()")).toEqual([0]);
  });

  it("do not let a later entry satisfy a deferred foreign key", () => {
    migrate(
      "CREATE TABLE t (id INTEGER PRIMARY KEY, up REFERENCES t DEFERRABLE INITIALLY DEFERRED)",
    );
    const outcomes = apply(
      sqlCommand("INSERT INTO t VALUES (1, 2)"),
      sqlCommand("INSERT INTO t VALUES (2, 3)", "INSERT INTO t VALUES (3, 2)"),
    );
    expect(outcomes[0]).toContain("SQLITE_CONSTRAINT_FOREIGNKEY");
    expect(run("SELECT group_concat(id) FROM t")).toEqual(["2,3"]);
  });

  it("choose the same plans and trigger order after schema changes", () => {
    migrate(`CREATE TABLE t (a, b); CREATE INDEX i ON t (a); CREATE TABLE fired (name);
      ${series(500)} INSERT INTO t SELECT i, -i % 2 FROM n; CREATE INDEX j ON t (b); ANALYZE`);
    const triggers = [..."abcdefghijkl"].map(
      (name) =>
        `CREATE TRIGGER g${name} AFTER DELETE ON u BEGIN INSERT INTO fired VALUES ('${name}'); END`,
    );
    apply(sqlCommand("ALTER TABLE t RENAME TO u", ...triggers));
    expect(run("DELETE FROM u WHERE a > 3 AND b < 5 RETURNING a LIMIT 1")).toHaveLength(1);
  });

  it("never choose a rowid at random", () => {
    migrate(`CREATE TABLE t (id INTEGER PRIMARY KEY); CREATE VIRTUAL TABLE f USING fts5 (a);
      CREATE TABLE p (k INT PRIMARY KEY); CREATE TABLE c (id INTEGER PRIMARY KEY REFERENCES p ON UPDATE CASCADE);
      CREATE TRIGGER g AFTER DELETE ON c BEGIN INSERT INTO t VALUES (NULL), (NULL); END;
      INSERT INTO t VALUES (${MAX} - 1); INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)`);
    for (const sql of [
      "INSERT INTO main.[T] VALUES (NULL), (NULL)",
      "UPDATE OR IGNORE t SET id = id + 1",
      "DELETE FROM c",
      `UPDATE p SET k = ${MAX}`,
      `INSERT INTO f (rowid) VALUES (${MAX})`,
    ]) {
      expect(run(sql), sql).toContain(`rowid ${MAX}`);
    }
  });

  it("fail only the call for errors that look like disk faults", () => {
    migrate(`CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, a);
      CREATE VIRTUAL TABLE f USING fts5 (a, content = t)`);
    const insert = sqlCommand("INSERT INTO t DEFAULT VALUES");
    expect(apply(insert, sqlCommand(`INSERT INTO t (id) VALUES (${MAX}), (NULL)`), insert)).toEqual(
      [[[1, 1, []]], "SQLITE_FULL: an AUTOINCREMENT sequence is exhausted", [[1, 2, []]]],
    );
    expect(run("INSERT INTO f (f, rowid, a) VALUES ('delete', 9, 'x')")).toContain(
      "SQLITE_CORRUPT_VTAB",
    );
    expect(run(`${series(-1)} SELECT zeroblob(1e6) FROM n`)).toContain("exceeds 16 MiB");
    expect(run("SELECT zeroblob(2e9)")).toContain("SQLITE_TOOBIG");
    expect(run("SELECT ?")).toContain("SQLITE_RANGE");
    expect(run("SELECT :a", 1)).toContain("SQLITE_RANGE");
  });

  it("rebuild a referenced table without cascading, and apply each migration once", () => {
    const first = `CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE);
      INSERT INTO p VALUES (1), (2); INSERT INTO c VALUES (1), (2)`;
    const rebuild = (where: string) => `BEGIN; CREATE TABLE q (id INTEGER PRIMARY KEY, a);
      INSERT INTO q (id) SELECT id FROM p ${where}; DROP TABLE p; ALTER TABLE q RENAME TO p; COMMIT;`;
    expect([migrate(first), migrate(first.replace("\n", "\r\n"))]).toEqual([true, false]);
    expect(migrate(`${first}, (2)`)).toContain("migration 1 was edited");
    expect(migrate(rebuild(""), 3)).toContain("migration 2 is missing");
    expect(migrate(rebuild("WHERE id = 1"), 2)).toContain("c references missing rows of p");
    expect(migrate(rebuild(""), 2)).toBe(true);
    expect(migrate("DELETE FROM p WHERE id = 1", 3)).toBe(true);
    expect(run("SELECT group_concat(p) FROM c")).toEqual(["2"]);
  });

  it("evict the same long results from the idempotency cache", () => {
    const large = sqlCommand("SELECT hex(zeroblob(6e6))");
    const entries = [..."abcdad"].map((RequestID) => log.plain(large, { RequestID }));
    for (const results of [
      steady.apply(entries),
      entries.flatMap((one) => restarting.apply([one])),
    ]) {
      expect(results.slice(4)).toMatchObject([{ applied: true }, { ok: true, replayed: true }]);
    }
  });

  it("have different checksums after any write by another program", async () => {
    migrate(`CREATE TABLE t (a); INSERT INTO t VALUES (1); CREATE TABLE w (k PRIMARY KEY) WITHOUT ROWID;
      CREATE VIRTUAL TABLE f USING fts5 (a, content = ''); CREATE VIRTUAL TABLE r USING rtree (id, a, b)`);
    const seen = [await restarting.checksums()];
    tamper("INSERT INTO f (f) VALUES ('optimize'); VACUUM");
    expect(await steady.checksums()).toBe(seen[0]);
    for (const sql of [
      ...["1.0", "'1'", "x'31'", "NULL"].map((value) => `UPDATE t SET a = ${value}`),
      "UPDATE t SET rowid = 2",
      "INSERT INTO w VALUES (1)",
      "INSERT INTO f (rowid, a) VALUES (1, 'a')",
      "INSERT INTO r VALUES (1, 2, 3)",
      "CREATE INDEX i ON t (a)",
      "PRAGMA user_version = 1",
    ]) {
      tamper(sql);
      steady.writer.flush();
      seen.push(await steady.checksums());
    }
    steady.restart(() => tamper("DELETE FROM t"));
    expect([new Set(seen).size, steady.modifications, restarting.modifications]).toEqual([
      11, 11, 0,
    ]);
  });

  it.each(["", "WITHOUT ROWID"])("cover a large table %s in slices", async (option) => {
    migrate(
      `CREATE TABLE t (k INTEGER PRIMARY KEY, a) ${option}; ${series(2_001)} INSERT INTO t SELECT i, 0 FROM n`,
    );
    tamper("UPDATE t SET a = 1 WHERE k = 2001");
    expect(await steady.checksums([[0, 900]])).toBe(await restarting.checksums([[0, 900]]));
    expect(await steady.checksums([[900, 1024]])).not.toBe(
      await restarting.checksums([[900, 1024]]),
    );
  });
});

it.each([
  ["/* */ ;\ufeffaTTach 'x' AS y", "ATTACH"],
  ["BEGIN; SELECT 1", "connect()"],
  ["SAVEPOINT a", "SAVEPOINT"],
  ["VACUUM INTO 'x'", "VACUUM"],
  ["CREATE TEMPORARY VIEW v AS SELECT 1", "temporary"],
  ["CREATE VIRTUAL TABLE IF NOT EXISTS 'temp' . f USING fts5 (a)", "temporary"],
  ['PRAGMA main."foreign_keys"(0)', "PRAGMA foreign_keys"],
  ["PRAGMA temp.user_version = 1", "on temp"],
  ["PRAGMA optimize(-1)", "PRAGMA optimize"],
  ["EXPLAIN QUERY PLAN PRAGMA foreign_keys = 0", "EXPLAIN PRAGMA"],
  ["INSERT INTO t SELECT * FROM pragma_database_list", "pragma_database_list"],
  ["CREATE VIRTUAL TABLE s USING dbstat", "dbstat"],
  ["CREATE TABLE s AS SELECT * FROM sqlite_master", "rootpage"],
  ["INSERT INTO t SELECT 1 FROM (SELECT 1 WHERE 1) JOIN u ON f(1), ('dbstat')", "dbstat"],
  ["UPDATE OR IGNORE '_nornic_state' SET json = 1", "reserved"],
  ["CREATE VIRTUAL TABLE f USING fts5 (name, content = 'dbstat')", "dbstat"],
  ["DELETE FROM sqlite_stat1", "sqlite_stat1"],
  ["DELETE FROM '_NORNIC_state'", "reserved"],
  ["ALTER TABLE t ALTER COLUMN a TO a text NOT NULL", "rebuild the table"],
  ['ALTER TABLE main.`t` ALTER "a" TO "a" integer', "rebuild the table"],
  ["UPDATE t SET a = total_changes ()", "total_changes()"],
  ["DELETE FROM t\0 WHERE a", "NUL"],
  ["SELECT 1; DROP TABLE t", "more than one"],
  ["-- nothing", "no statement"],
])("rejects %j by name", (sql, name) => {
  expect(() => checkLasting(classifyWrite(sql))).toThrow(name);
});

it.each(["VACUUM", "PRAGMA optimize", "PRAGMA incremental_vacuum", "VALUES ('dbstat')"])(
  "rejects %s only at format level 8, as 0.4.0 does",
  (sql) => {
    expect(() => classifyWrite(sql, 8)).toThrow();
    expect(classifyWrite(sql, 9).sql).toBe(sql);
  },
);

it("does not mistake data or names for what it rejects", () => {
  expect(
    classifyWrite("INSERT INTO temp (date) VALUES ('localtime'), ('; BEGIN') -- ;x"),
  ).toMatchObject({ kind: "dml", usesLocalTime: false });
  expect(classifyWrite("CREATE TABLE temp AS SELECT temp.a FROM t AS temp;;").kind).toBe("ddl");
  expect(classify("WITH a(b) AS (SELECT 1), c AS (SELECT 2) DELETE FROM t").isReadOnly).toBe(false);
  expect(classify("WITH replace AS (SELECT 1) SELECT replace(1, 2, 3)").isReadOnly).toBe(true);
});
