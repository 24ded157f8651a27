import { statSync } from "node:fs";
import path from "node:path";
import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { unpackReleased } from "../../harness/released-files.ts";
import { until } from "../../harness/until.ts";
import { open, scratchDirectory } from "../../support/sqlite/cluster.ts";
import { contentOf, SCHEMA } from "../../support/sqlite/workload.ts";

const series = (count: number) =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${count})`;
const shrinks = (file: string) =>
  until("the files shrink", async () => statSync(file).size + statSync(`${file}-wal`).size < 1e6);

it("VACUUM returns space on every replica, also past a reader, and keeps the rowids", async () => {
  const script = `${SCHEMA}; ${series(40)} INSERT INTO heap SELECT i, zeroblob(1e5) FROM n`;
  const migrations = [script, "DELETE FROM heap WHERE a <> 7"];
  const environments = await clusterEnvironments("ha_standby");
  const [primary, standby] = await Promise.all(
    environments.map((env) => open({ env, migrations })),
  );
  const reader = primary.connect();
  await reader.execute("BEGIN");
  await reader.execute("SELECT a FROM heap");
  await standby.execute("VACUUM");
  expect((await reader.execute("SELECT rowid FROM heap")).rows).toEqual([[7n]]);
  await reader.execute("COMMIT");
  for (const db of [primary, standby]) await shrinks(db.path);
  await reader.execute("vacuum main;");
  await expect(primary.batch(["DELETE FROM heap", "VACUUM"])).rejects.toThrow(
    "within a transaction",
  );
  const insert = "INSERT INTO heap VALUES (1, 2)";
  const after = await standby.execute(insert);
  const plain = new Database(":memory:").exec([...migrations, insert].join(";"));
  for (const db of [primary, standby]) {
    await db.query("SELECT 1", [], { after });
    expect(contentOf(db.path)).toEqual(contentOf(plain));
    expect(`${(await db.health()).reason}`).not.toContain("another program");
  }
});

it("keeps the rowids of 0.5.0's data when it reclaims space after the upgrade", async () => {
  // `notes` has no key, and the rowids 2 (banana) and 3. `f` is an external FTS5 index on it.
  const db = await open({ dataDir: unpackReleased("689cf09", "rowid-gaps", scratchDirectory()) });
  await db.replicator.finishUpgrade();
  await db.replicator.reclaimSpace();
  expect(await db.query("SELECT body FROM f('banana')")).toEqual([{ body: "banana" }]);
});

it("runs maintenance statements and unusual values as SQLite does", async () => {
  const from = path.join(scratchDirectory(), "app.db");
  const plain = new Database(from).exec(`PRAGMA auto_vacuum = INCREMENTAL;
    CREATE TABLE t (a, b); CREATE INDEX a ON t (a); CREATE INDEX b ON t (b)`);
  const db = await open({ dataDir: scratchDirectory(), from });
  const run = async (...statements: string[]) => {
    plain.exec(statements.join(";"));
    await db.batch(statements);
  };
  const expectEqual = async (sql: string) =>
    expect.soft(await db.query(sql)).toEqual(plain.prepare(sql).all());
  for (const [rows, values, analyze] of [
    [50, "i, 1", "ANALYZE"],
    [50, "1, i", "ANALYZE"],
    [1_500, "i, 1", "PRAGMA optimize"],
  ] as const) {
    await run("DELETE FROM t", `${series(rows)} INSERT INTO t SELECT ${values} FROM n`, analyze);
    const [plan] = await db.query("EXPLAIN QUERY PLAN SELECT * FROM t WHERE a = 1 AND b = 1");
    expect.soft(plan?.detail).toContain(values === "i, 1" ? "INDEX a" : "INDEX b");
  }
  await run("INSERT INTO t VALUES (zeroblob(3e6), 1)");
  await run("DELETE FROM t", "PRAGMA incremental_vacuum");
  await shrinks(db.path);
  await run(
    "INSERT INTO t VALUES ('dbstat', '_nornic_state'), ('sqlite_master', 2 * 3)",
    "ALTER TABLE t ADD dbstat",
    "DELETE FROM t WHERE b IN ('sqlite_stat1', 'pragma_optimize')",
  );
  expect((await db.execute("PRAGMA wal_checkpoint")).rows).toMatchObject([{ busy: 1 }]);
  await expectEqual("PRAGMA secure_delete");
  const connection = db.connect();
  for (const value of ["+1", "0x0", "0x1"]) {
    await connection.execute(`PRAGMA foreign_keys = ${value}`);
    plain.pragma(`foreign_keys = ${value}`);
    const { rows } = await connection.execute("PRAGMA foreign_keys");
    expect(rows).toEqual(plain.prepare("PRAGMA foreign_keys").raw().safeIntegers().all());
  }
  await expectEqual("SELECT * FROM t");
  await expectEqual("SELECT name FROM sqlite_master");
  // In base64, it would exceed the limit.
  const { rows } = await db.execute("DELETE FROM t WHERE a = ? RETURNING 1", [Buffer.alloc(13e6)]);
  expect(rows).toEqual([]);
  await expect(db.execute("UPDATE t SET a = ?", [Buffer.alloc(2 ** 24)])).rejects.toThrow(
    "the limit is 16 MiB",
  );
  plain.close();
});
