import { expect, it, onTestFinished } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { memoryVolume } from "../../harness/faults/volumes.ts";
import { requires } from "../../harness/prerequisites.ts";
import { open } from "../../support/sqlite/cluster.ts";
import { driversOn, FILE, promised } from "../../support/sqlite/drivers.ts";

const VOLUME_MIB = 96;
const NO_SPACE = { NORNICDB_DISK_RESERVE_BYTES: String(VOLUME_MIB * 2 ** 20) };
const START = `PRAGMA journal_mode = WAL;
  CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, v);
  CREATE INDEX IF NOT EXISTS i ON t (v);
  CREATE VIEW IF NOT EXISTS w AS SELECT v FROM t;
  CREATE TRIGGER IF NOT EXISTS g INSTEAD OF INSERT ON w BEGIN INSERT INTO t (v) VALUES (new.v); END;
  INSERT OR IGNORE INTO t VALUES (1, 'seed');
  BEGIN; DROP TABLE IF EXISTS old; UPDATE t SET v = 'new' WHERE v = 'running'; COMMIT;
  BEGIN IMMEDIATE; SELECT * FROM t; COMMIT;
  PRAGMA optimize`;
const FULL = expect.objectContaining({ code: "SQLITE_FULL" });

it.for(["standalone", "raft"] as const)(
  "%s: on a nearly full disk, an application starts again, and a change gets SQLITE_FULL",
  requires("namespaces"),
  async (mode) => {
    const volume = memoryVolume(VOLUME_MIB);
    onTestFinished(() => volume.destroy());
    const envs = (await clusterEnvironments(mode)).map((env, at) => ({
      ...env,
      NORNICDB_DATA_DIR: `${volume.directory}/${at}`,
    }));
    const first = envs.map(driversOn);
    new first[0].Database(FILE).exec(START);
    await Promise.all(first.map(({ close }) => close()));

    const nodes = envs.map((env) => driversOn({ ...env, ...NO_SPACE }));
    for (const { Database, sqlite3 } of nodes) {
      const db = new Database(FILE).exec(START);
      for (const sql of [
        "INSERT INTO t (v) VALUES (1)",
        "INSERT INTO w VALUES (1)",
        "CREATE TABLE IF NOT EXISTS u (v)",
        "PRAGMA user_version = 1",
      ]) {
        expect(() => db.exec(sql), sql).toThrow(FULL);
        expect(
          db.transaction(() => db.exec(sql)),
          sql,
        ).toThrow(FULL);
      }
      expect(() => db.exec("INSERT INTO t VALUES (1, 1)")).toThrow("UNIQUE");
      await expect(
        promised(new sqlite3.Database(FILE), "run", "UPDATE t SET v = 1"),
      ).rejects.toEqual(FULL);
      expect(db.prepare("SELECT v FROM t").pluck().all()).toEqual(["seed"]);
    }
    await Promise.all(nodes.map(({ close }) => close()));

    if (mode !== "standalone") return;
    const db = await open({ env: { ...envs[0], ...NO_SPACE } });
    await db.batch(["CREATE TABLE IF NOT EXISTS t (v)", "INSERT OR IGNORE INTO t VALUES (1, 1)"]);
    await expect(db.execute("UPDATE t SET v = 1")).rejects.toMatchObject({ code: "OVERLOADED" });
  },
);
