import { chmodSync, readdirSync, statSync } from "node:fs";
import path from "node:path";
import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { memoryVolume } from "../../harness/faults/volumes.ts";
import { requires } from "../../harness/prerequisites.ts";
import { open, scratchDirectory } from "../../support/sqlite/cluster.ts";

const MIB = 1024 * 1024;
const COUNT = "SELECT count(*) AS n FROM t";

function sourceOf(mebibytes: number): string {
  const file = path.join(scratchDirectory(), "app.db");
  const db = new Database(file).exec("CREATE TABLE t (bytes)");
  for (let n = 0; n < mebibytes; n += 1) db.exec(`INSERT INTO t VALUES (randomblob(${MIB}))`);
  db.close();
  return file;
}

function filesIn(directory: string) {
  return readdirSync(directory, { recursive: true }).flatMap((name) => {
    const stats = statSync(path.join(directory, name), { throwIfNoEntry: false });
    return stats?.isFile() ? [{ name, size: stats.size, mode: stats.mode & 0o777 }] : [];
  });
}

it(
  "an adoption is refused unless it fits, and the space that it names suffices",
  requires("namespaces"),
  async () => {
    const from = sourceOf(40);
    const openOn = (mebibytes: number) => {
      const volume = memoryVolume(mebibytes);
      onTestFinished(volume.destroy);
      return open({ dataDir: volume.directory, from });
    };
    const { message } = await openOn(140).then(
      () => ({ message: "adopted" }),
      (error) => error,
    );
    const [, needed, free] = /needs (\d+) MiB .* and (\d+) MiB are free/.exec(message) ?? [];
    expect(Number(needed), message).toBeLessThanOrEqual(4.5 * 41 + 16);
    const db = await openOn(140 + Number(needed) - Number(free));
    expect(await db.query(COUNT)).toEqual([{ n: 40 }]);
  },
);

it.each(["standalone", "ha_standby", "raft"])(
  "in %s, every member drops the log of an adoption",
  async (mode) => {
    const from = sourceOf(8);
    const environments =
      mode === "standalone"
        ? [{ NORNICDB_DATA_DIR: scratchDirectory() }]
        : await clusterEnvironments(mode);
    const nodes = await Promise.all(environments.map((env) => open({ env, from })));
    await nodes[0].execute("INSERT INTO t VALUES (1)");
    for (const [at, env] of environments.entries()) {
      const logBytes = () =>
        filesIn(env.NORNICDB_DATA_DIR)
          .filter(({ name }) => name.endsWith(".log"))
          .reduce((sum, { size }) => sum + size, 0);
      await expect.poll(logBytes).toBeLessThan(2 * MIB);
      expect(await nodes[at].query(COUNT, [], { level: "QUORUM" })).toEqual([{ n: 9 }]);
    }
  },
);

it.each([false, true])(
  "RT-46 the files of a SQLite node have mode 0600 (adopted: %s)",
  async (adopts) => {
    const options = { dataDir: scratchDirectory(), ...(adopts && { from: sourceOf(1) }) };
    const exposed = () => filesIn(options.dataDir).filter(({ mode }) => mode !== 0o600);
    for (const name of ["a", "b"]) {
      const db = await open(options);
      await db.execute(`CREATE TABLE ${name} (n)`);
      expect(exposed()).toEqual([]);
      await db.close();
      expect(exposed()).toEqual([]);
      // The mode that earlier releases gave the file.
      chmodSync(path.join(options.dataDir, "sqlite/main.db"), 0o644);
    }
  },
);
