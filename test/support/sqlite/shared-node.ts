import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeEach } from "vitest";
import { silentLogger } from "../../../pkg/runtime/index.ts";
import { sqlite, type TestDatabase } from "./cluster.ts";

/** Opens one node with a libSQL listener for a whole file. Each test finds the table `t (v)` empty. */
export async function openSharedNode(): Promise<TestDatabase> {
  const dataDir = mkdtempSync(path.join(tmpdir(), "sqlite-"));
  const db = await sqlite.openSqlite({
    dataDir,
    env: {},
    logger: silentLogger,
    settings: { "hrana.addr": "127.0.0.1:0" },
    migrations: ["CREATE TABLE t (v)"],
  });
  beforeEach(() => db.execute("DELETE FROM t"));
  afterAll(async () => {
    await db.close();
    rmSync(dataDir, { recursive: true, force: true });
  });
  await db.ready();
  return db;
}
