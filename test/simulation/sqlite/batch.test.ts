import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { contentOf } from "../../support/sqlite/workload.ts";
import { SqliteCluster } from "./sqlite-cluster.ts";

const SCHEMA = `CREATE TABLE t (id INTEGER PRIMARY KEY, v);
  CREATE TABLE c (t REFERENCES t ON DELETE CASCADE)`;
const COUNTERS = "SELECT last_insert_rowid(), changes()";
const BATCHES = [
  `INSERT INTO t VALUES (1, 1.0), (2, x'00') RETURNING *; INSERT INTO c VALUES (1); ${COUNTERS}`,
  "SELECT * FROM t; INSERT INTO t VALUES (3, 0); INSERT INTO t VALUES (4, 0), (1, 0); SELECT 1",
  "DELETE FROM c; INSERT OR ROLLBACK INTO t VALUES (1, 0)",
  "DELETE FROM c; INSERT OR FAIL INTO t VALUES (5, 0), (1, 0)",
  "CREATE TABLE gone (v); INSERT INTO gone VALUES (1); SELEKT",
  "SELECT name, sqlite_version() FROM sqlite_master; UPDATE t SET v = changes()",
  "SAVEPOINT a; DELETE FROM t; ROLLBACK TO a; PRAGMA foreign_keys = OFF; INSERT INTO c VALUES (2)",
  "SAVEPOINT a; DELETE FROM t; RELEASE b",
  "CREATE TEMP TABLE m AS SELECT 8; INSERT INTO t SELECT *, 0 FROM m",
  "CREATE TABLE d (t REFERENCES t DEFERRABLE INITIALLY DEFERRED)",
  "INSERT INTO d VALUES (9); SELECT * FROM d",
  "INSERT INTO d VALUES (9); INSERT INTO t VALUES (9, 0)",
];

const statementsOf = (script: string) => script.split(";").map((sql) => ({ sql }));

function runPlain(plain: Database.Database, script: string) {
  const rows: unknown[] = [];
  try {
    plain.transaction(() => {
      for (const sql of script.split(";")) {
        const statement = plain.prepare(sql).safeIntegers();
        rows.push(statement.reader ? statement.raw().all() : statement.run().changes);
      }
    })();
    return { rows };
  } catch (error) {
    return { rows, code: Object(error).code };
  }
}

it.each(["standalone", "raft", "ha_standby"] as const)(
  "%s: a batch has the results of a transaction in SQLite, once for each request id",
  async (mode) => {
    const cluster = await SqliteCluster.start(mode, SCHEMA);
    const plain = new Database(":memory:").exec(SCHEMA);
    const connection = cluster.follower.connect();
    const compare = async (script: string, id: string) => {
      const expected = runPlain(plain, script);
      for (const sender of [connection, cluster.leader.connect()]) {
        const { results, error } = await cluster.run(sender.batch(statementsOf(script), id));
        const rows = results.map((one) => (one.columns.length > 0 ? one.rows : one.changes));
        expect({ rows, code: Object(error).code }, script).toEqual(expected);
      }
      const { rows } = await cluster.run(connection.execute(COUNTERS));
      expect([rows], script).toEqual(runPlain(plain, COUNTERS).rows);
    };
    for (const [at, script] of BATCHES.entries()) await compare(script, `batch-${at}`);
    plain.pragma("foreign_keys = OFF");
    await connection.execute("PRAGMA foreign_keys = OFF");
    await compare("DELETE FROM t; SELECT * FROM c", "unchecked");
    for (const script of ["DELETE FROM c", "SAVEPOINT a; DELETE FROM c"]) {
      const reused = cluster.run(connection.batch(statementsOf(script), "batch-0"));
      await expect(reused).rejects.toMatchObject({ code: "KEY_REUSED" });
    }
    await cluster.time.advance(1_000);
    for (const { file } of cluster.members) expect(contentOf(file)).toEqual(contentOf(plain));
  },
);

it("commits 300 concurrent batches that read and then write, across the loss of the leader", async () => {
  const cluster = await SqliteCluster.start("raft", SCHEMA);
  const { leader, follower } = cluster;
  const batch = statementsOf("SELECT count(*) FROM t; INSERT INTO t (v) VALUES (random())");
  const all = Promise.all(Array.from({ length: 300 }, () => follower.connect().batch(batch)));
  const { index } = leader.writer.getWALPosition();
  await cluster.time.runUntil(() => leader.writer.getWALPosition().index > index, {
    ticksMax: 10_000,
  });
  leader.kill();
  const counts = (await cluster.run(all)).map(({ results }) => Number(results[0].rows[0][0]));
  expect(counts).toEqual(counts.map((_, at) => at));
  expect(await cluster.rows("SELECT count(*) FROM t")).toEqual([[300n]]);
});
