import { mkdirSync, rmdirSync, rmSync } from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { expect, it, onTestFinished } from "vitest";
import { scratchDirectory, sqlite } from "../../support/sqlite/cluster.js";

it("BK-17 openSqlite resolves while a new migration waits for the backup", async () => {
  const backup = scratchDirectory();
  const env = {
    NORNICDB_BACKUP_URL: pathToFileURL(backup).href,
    NORNICDB_BACKUP_INTERVAL: "50ms",
    NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true",
    NORNICDB_CLUSTER_THREADS: "single",
  };
  const open = (...migrations: string[]) =>
    sqlite.openSqlite({ dataDir: scratchDirectory(), env, migrations });
  await (await open("CREATE TABLE t (v)")).close();
  const record = path.join(backup, "writer");
  rmSync(record);
  mkdirSync(record);
  const database = await open("CREATE TABLE t (v)", "INSERT INTO t VALUES (1)");
  onTestFinished(() => database.close());
  expect((await database.replicator.health()).reason).toContain("does not own its backup");
  rmdirSync(record);
  await database.ready();
  expect(await database.query("SELECT v FROM t")).toEqual([{ v: 1 }]);
});
