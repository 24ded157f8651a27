/**
 * Backups in which 0.8.0 has logged failed and rolled-back work at format level 12. Each begins with
 * this schema, and DUPLICATE stands for the failing `INSERT INTO u (v) VALUES (7), (0)`:
 *
 *     CREATE TABLE u (id INTEGER PRIMARY KEY AUTOINCREMENT, v UNIQUE); INSERT INTO u (v) VALUES (0);
 *     CREATE TABLE a (x); CREATE INDEX ax ON a (x); INSERT INTO a VALUES (1), (2);
 *     CREATE TABLE b (y); INSERT INTO b VALUES (3), (4), (5); ANALYZE;
 *     CREATE TABLE o (id INTEGER PRIMARY KEY, x, y)
 */

import path from "node:path";
import { pathToFileURL } from "node:url";
import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import { NORNICCTL } from "../harness/nornicd.ts";
import { unpackReleased } from "../harness/released-files.ts";
import { runNode } from "../harness/run-program.ts";
import { scratchDirectory } from "../support/sqlite/cluster.ts";

const backup = (name: string) =>
  pathToFileURL(unpackReleased("d287e9c5", `${name}-backup`, scratchDirectory())).href;
const verify = (url: string) => runNode([NORNICCTL, "backup", "verify", "--from", url]);

async function restoredRows(url: string): Promise<unknown[]> {
  const file = path.join(scratchDirectory(), "restored.db");
  const { code, err } = await runNode([NORNICCTL, "restore", "--from", url, "--sqlite-file", file]);
  expect(code, err).toBe(0);
  const restored = new Database(file);
  onTestFinished(() => void restored.close());
  return restored.prepare("SELECT id, v FROM u ORDER BY id").raw().all();
}

it("restores a backup in which 0.8.0 has logged violations that it cannot replay", async () => {
  // BEGIN; CREATE TEMP TABLE s (v); ROLLBACK; DUPLICATE; BEGIN; CREATE TEMP TABLE s (v); ROLLBACK;
  // BEGIN; DUPLICATE; INSERT INTO u (v) VALUES (1); COMMIT
  const url = backup("after-rollback");
  expect(await restoredRows(url)).toEqual([
    [1, 0],
    [2, 1],
  ]);
  expect((await verify(url)).out).toMatch(/replayed +yes\nvalid +yes/);
});

it("keeps the result that 0.8.0 gave a write to a hidden sqlite_sequence", async () => {
  // BEGIN; CREATE TEMP TABLE s (id INTEGER PRIMARY KEY AUTOINCREMENT); COMMIT;
  // UPDATE sqlite_sequence SET seq = 1000; INSERT INTO u (v) VALUES (2)
  expect(await restoredRows(backup("hidden-sequence"))).toEqual([
    [1, 0],
    [2, 2],
  ]);
});

it("reports a backup of 0.8.0 whose replay stores other rows than its leader had", async () => {
  // BEGIN; DROP INDEX ax; DUPLICATE; INSERT INTO o (x, y) SELECT x, y FROM a, b; COMMIT
  const { code, err } = await verify(backup("after-ddl"));
  expect([code, err]).toEqual([1, expect.stringMatching(/BACKUP_CORRUPT.* differs/)]);
});
