import path from "node:path";
import { pathToFileURL } from "node:url";
import Database from "better-sqlite3";
import { describe, expect, it } from "vitest";
import { silentLogger } from "../../pkg/runtime/logger.js";
import { NORNICCTL } from "../harness/nornicd.js";
import { requires } from "../harness/prerequisites.js";
import { buildReleased, importReleased } from "../harness/released.js";
import { runNode } from "../harness/run-program.js";
import { scratchDirectory, sqlite } from "../support/sqlite/cluster.js";

const RELEASE = "d287e9c5";
const SCHEMA = `CREATE TABLE u (id INTEGER PRIMARY KEY AUTOINCREMENT, v UNIQUE);
  INSERT INTO u (v) VALUES (0);
  CREATE TABLE a (x); CREATE INDEX ax ON a (x); INSERT INTO a VALUES (1), (2);
  CREATE TABLE b (y); INSERT INTO b VALUES (3), (4), (5); ANALYZE;
  CREATE TABLE o (id INTEGER PRIMARY KEY, x, y)`;
const DUPLICATE = "INSERT INTO u (v) VALUES (7), (0)";
const READ = "SELECT id, v, NULL FROM u UNION ALL SELECT * FROM o";

const AFTER_ROLLBACK = `BEGIN; CREATE TEMP TABLE s (v); ROLLBACK; ${DUPLICATE};
  BEGIN; CREATE TEMP TABLE s (v); ROLLBACK; BEGIN; ${DUPLICATE}; INSERT INTO u (v) VALUES (1); COMMIT`;
const AFTER_DDL = `BEGIN; DROP INDEX ax; ${DUPLICATE};
  INSERT INTO o (x, y) SELECT x, y FROM a, b; COMMIT`;
const HIDDEN_SEQUENCE = `BEGIN; CREATE TEMP TABLE s (id INTEGER PRIMARY KEY AUTOINCREMENT); COMMIT;
  UPDATE sqlite_sequence SET seq = 1000; INSERT INTO u (v) VALUES (2)`;

/** A standalone node that 0.8.0 has created, and that therefore stays at format level 12. */
async function atLevel12() {
  const released = await importReleased(RELEASE, "sqlite");
  const url = pathToFileURL(scratchDirectory()).href;
  const dataDir = scratchDirectory();
  const options = { dataDir, migrations: [SCHEMA], logger: silentLogger };
  const created = await released.openSqlite({ ...options, env: {} });
  await created.ready();
  await created.close();
  return {
    released,
    /** Runs a script, ignoring violations. @returns the rows after it */
    async run(library: typeof sqlite, script: string) {
      const db = await library.openSqlite({ ...options, env: { NORNICDB_BACKUP_URL: url } });
      try {
        await expect
          .poll(async () => (await db.replicator.health()).backup?.state, { timeout: 20_000 })
          .toBe("archiving");
        const connection = db.connect();
        for (const sql of script.split(";"))
          await connection.execute(sql).catch(({ code }) => expect(code).toMatch(/_UNIQUE$/));
        return (await connection.execute(READ)).rows;
      } finally {
        await db.close();
      }
    },
    verify: () => runNode([NORNICCTL, "backup", "verify", "--from", url]),
    /** @returns the restored rows, or the error */
    async restore(nornicctl: string) {
      const file = path.join(scratchDirectory(), "restored.db");
      const { code, err } = await runNode([
        nornicctl,
        "restore",
        "--from",
        url,
        "--sqlite-file",
        file,
      ]);
      if (code !== 0) return err;
      const restored = new Database(file);
      const rows = restored.prepare(READ).safeIntegers().raw().all();
      restored.close();
      return rows;
    },
  };
}

const releasedCtl = async () =>
  (await buildReleased(RELEASE)).replace(/nornicd(?=.main)/, "nornicctl");

describe("failed and rolled-back work at format level 12", requires("history"), () => {
  it("restores a backup in which 0.8.0 has logged violations that it cannot replay", async () => {
    const { released, run, restore, verify } = await atLevel12();
    const rows = await run(released, AFTER_ROLLBACK);
    expect(await restore(await releasedCtl())).toContain("UNIQUE constraint failed");
    expect(await restore(NORNICCTL)).toEqual(rows);
    expect((await verify()).out).toMatch(/replayed +yes\nvalid +yes/);
  });

  it("keeps the result that 0.8.0 gave a write to a hidden sqlite_sequence", async () => {
    const { released, run, restore } = await atLevel12();
    const rows = await run(released, HIDDEN_SEQUENCE);
    expect(rows.map(([id]) => id)).toEqual([1n, 2n]);
    expect(await restore(NORNICCTL)).toEqual(rows);
  });

  it("reports a backup of 0.8.0 whose replay stores other rows than its leader had", async () => {
    const { released, run, verify } = await atLevel12();
    await run(released, AFTER_DDL);
    const { code, err } = await verify();
    expect([code, err]).toEqual([1, expect.stringMatching(/BACKUP_CORRUPT.* differs/)]);
  });

  it("writes a log that 0.8.0 replays with the same rows", async () => {
    const { run, restore } = await atLevel12();
    const rows = await run(sqlite, [AFTER_ROLLBACK, AFTER_DDL, HIDDEN_SEQUENCE].join(";"));
    expect(await restore(await releasedCtl())).toEqual(rows);
  });
});
