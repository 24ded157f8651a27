import { execFileSync } from "node:child_process";
import { copyFileSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import type { LogLine } from "../../harness/embedded-cluster.ts";
import { memoryVolume } from "../../harness/faults/volumes.ts";
import { requires } from "../../harness/prerequisites.ts";
import { run } from "../../support/nornicctl.ts";
import { open, scratchDirectory } from "../../support/sqlite/cluster.ts";

const migrations = ["CREATE TABLE t (v); INSERT INTO t VALUES (0)"];
const PATIENT = { timeoutMs: 60_000 };

it(
  "ends a read transaction before its WAL file fills the disk",
  requires("namespaces"),
  async () => {
    const volume = memoryVolume(60);
    onTestFinished(volume.destroy);
    const lines: LogLine[] = [];
    const db = await open({ dataDir: path.join(volume.directory, "data"), migrations }, lines);
    const reader = db.connect({ isReadOnly: true });
    const update = async (count: number) => {
      for (let at = 0; at < count; at += 1)
        await db.execute("UPDATE t SET v = randomblob(300000)", [], PATIENT);
    };
    await reader.execute("BEGIN");
    await reader.execute("SELECT v FROM t");
    await update(30);
    expect((await reader.execute("SELECT v FROM t")).rows).toEqual([[0n]]);
    await update(130);
    await expect(reader.execute("SELECT v FROM t")).rejects.toThrow("disk space");
    expect(statSync(`${db.path}-wal`).size).toBeLessThan(8e6);
    expect(lines.map(({ event }) => event)).toContain("sqlite_readers_ended");
  },
);

it(
  "truncates the WAL file of a finished reader without a write",
  requires("namespaces"),
  async () => {
    const volume = memoryVolume(60);
    onTestFinished(volume.destroy);
    const db = await open({ dataDir: path.join(volume.directory, "data"), migrations });
    const update = () => db.execute("UPDATE t SET v = randomblob(1000000)", [], PATIENT);
    const reader = db.connect();
    await reader.execute("BEGIN");
    await reader.execute("SELECT v FROM t");
    for (let count = 0; count < 15; count += 1) await update();
    await reader.execute("COMMIT");
    writeFileSync(path.join(volume.directory, "ballast"), new Uint8Array(32 * 2 ** 20));
    await expect.poll(() => statSync(`${db.path}-wal`).size).toBe(0);
  },
);

it("stops when another program removes the WAL file, and loses no write", async () => {
  const options = { dataDir: scratchDirectory(), migrations };
  const db = await open(options);
  await db.execute("UPDATE t SET v = 1", [], PATIENT);
  copyFileSync(db.path, path.join(scratchDirectory(), "copy.db"));
  // Recent versions of SQLite notice the lost lock. libSQL, like many system shells, does not.
  const read = `const other = new (require("libsql"))(process.argv[1]);
    other.exec("SELECT * FROM t"); other.close()`;
  execFileSync(process.execPath, ["-e", read, db.path]);
  await expect(db.execute("CREATE TABLE later (v)", [], PATIENT)).rejects.toThrow();
  expect(await db.health()).toMatchObject({
    healthy: false,
    reason: expect.stringContaining("main.db-wal was removed"),
  });
  await Promise.allSettled([db.close()]);
  const { out } = await run(["doctor", "--json", "--data-dir", options.dataDir]);
  expect(JSON.parse(out).plan).toBeNull();
  expect(await (await open(options)).query("SELECT v FROM t")).toEqual([{ v: 1 }]);
});
