import { mkdirSync, readdirSync, rmdirSync, rmSync } from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { expect, it, onTestFinished } from "vitest";
import type { Logger } from "../../../pkg/runtime/index.ts";
import type { LogLine } from "../../harness/embedded-cluster.ts";
import { unpackReleased } from "../../harness/released-files.ts";
import { run } from "../../support/nornicctl.ts";
import { open as openNode, scratchDirectory, sqlite } from "../../support/sqlite/cluster.ts";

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

const backedUpIn = (directory: string) => ({
  NORNICDB_BACKUP_URL: pathToFileURL(directory).href,
  NORNICDB_BACKUP_INTERVAL: "50ms",
  NORNICDB_CLUSTER_THREADS: "single",
});

it("BK-23 both instances warn of a takeover, and a migration that has succeeded is backed up", async () => {
  const env = { ...backedUpIn(scratchDirectory()), NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true" };
  const warnings: string[][] = [];
  const migrations = ["CREATE TABLE t (v)", "INSERT INTO t VALUES (1)"];
  const start = (count: number) => {
    const events: string[] = [];
    warnings.push(events);
    const logger: Logger = {
      log(level, event) {
        if (level !== "info" && event.startsWith("backup_")) events.push(event);
      },
      child: () => logger,
    };
    return openNode({
      dataDir: scratchDirectory(),
      env,
      logger,
      migrations: migrations.slice(0, count),
    });
  };
  const production = await start(1);
  await (await start(2)).close();
  await expect
    .poll(async () => (await production.replicator.health()).backup?.ownership)
    .toBe("replaced");
  expect(await (await start(1)).query("SELECT v FROM t")).toEqual([{ v: 1 }]);
  expect(warnings).toEqual([
    ["backup_empty", "backup_handover", "backup_taken_over"],
    ["backup_taken_over"],
    [],
  ]);
});

it("BK-25 the snapshots of restarts expire early, and every position stays restorable", async () => {
  const backup = scratchDirectory();
  const env = backedUpIn(backup);
  const options = { dataDir: scratchDirectory(), env, migrations: ["CREATE TABLE t (v)"] };
  const snapshots = () =>
    readdirSync(backup, { recursive: true }).filter((name) => name.includes("/snapshot-"));
  const positions: number[] = [];
  for (let starts = 0; starts < 5; starts += 1) {
    const database = await openNode(options);
    await expect
      .poll(async () => (await database.replicator.health()).backup?.state)
      .toBe("archiving");
    positions.push((await database.execute("INSERT INTO t VALUES (1)")).index);
    // The empty state, the first that has data, and the last two.
    await expect.poll(() => snapshots().length).toBe(Math.min(starts + 1, 4));
    await database.close();
  }
  const dataDir = scratchDirectory();
  const restore = ["restore", "--data-dir", dataDir, "--position", String(positions[2])];
  expect(await run(restore, env)).toMatchObject({ exit: 0, err: "" });
  const copy = await openNode({ dataDir });
  expect(await copy.query("SELECT v FROM t")).toHaveLength(3);
});

it.for(["its last owner's", "an empty"])(
  "BK-21 BK-23 continues a backup that 0.5.0 has handed over, on %s disk",
  async (disk) => {
    // One instance wrote 0 to `backup`. Its successor, whose data is in `node`, wrote 1 and stopped.
    const home = unpackReleased("689cf09", "redeployed", scratchDirectory());
    const env = {
      ...backedUpIn(path.join(home, "backup")),
      NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true",
    };
    const options = { env, migrations: ["CREATE TABLE t (v)"] };
    const lines: LogLine[] = [];
    const dataDir = disk === "an empty" ? scratchDirectory() : path.join(home, "node");
    const upgraded = await openNode({ ...options, dataDir }, lines);
    await upgraded.execute("INSERT INTO t VALUES (2)");
    await upgraded.close();
    const successor = await openNode({ ...options, dataDir: scratchDirectory() }, lines);
    expect(await successor.query("SELECT v FROM t")).toEqual([{ v: 0 }, { v: 1 }, { v: 2 }]);
    expect(lines.map(({ event }) => event)).not.toContain("backup_owner_silent");
  },
);
