import { rmSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import Database from "better-sqlite3";
import { expect, it } from "vitest";
import type { Transaction } from "../../../pkg/api/sqlite.ts";
import { run } from "../../support/nornicctl.ts";
import { open, scratchDirectory } from "../../support/sqlite/cluster.ts";
import { contentOf } from "../../support/sqlite/workload.ts";

it("serves the admin listener, and restores a snapshot and a point in time", async () => {
  const from = path.join(scratchDirectory(), "app.db");
  const snapshot = `${from}.snapshot`;
  new Database(from).exec("CREATE TABLE t AS SELECT 'adopted' AS v").close();
  const add = (tx: Transaction) =>
    tx.execute("INSERT INTO t VALUES (random() || time('subsec'), ?)", [tx.version]);
  const definition = {
    from,
    baseline: 0,
    migrations: ["ALTER TABLE t ADD w"],
    transactions: { add },
    version: 2,
  };
  const url = pathToFileURL(scratchDirectory()).href;
  const env = { NORNICDB_DATA_DIR: scratchDirectory() };
  const ctl = async (...args: string[]) => {
    const { exit, out, err } = await run(args, { ...env, NORNICDB_BACKUP_URL: url });
    expect(exit, out + err).toBe(0);
  };
  const db = await open({
    ...definition,
    env: { ...env, NORNICDB_BACKUP_URL: url, NORNICDB_ADMIN_ADDR: "127.0.0.1:0" },
  });
  const endpoint = db.replicator.adminUrl() as string;
  expect((await fetch(`${endpoint}/readyz`)).status).toBe(200);
  expect(await (await fetch(`${endpoint}/metrics`)).text()).toContain("nornicdb_");
  await db.transaction("add", undefined, { requestId: "a" });
  const saved = contentOf(db.path);
  await sleep(5);
  const time = new Date().toISOString();
  await ctl("snapshot", "save", snapshot, "--endpoint", endpoint);
  await db.execute("DROP TABLE t");
  await db.close();
  rmSync(from);
  await ctl("backup", "verify");
  for (const command of [
    ["restore", "--at", time],
    ["snapshot", "restore", snapshot],
  ]) {
    await ctl(...command, "--force");
    const restored = await open({ ...definition, env });
    expect(await restored.transaction("add", undefined, { requestId: "a" })).toMatchObject({
      replayed: true,
    });
    expect(contentOf(restored.path)).toEqual(saved);
    await restored.transaction("add");
    await restored.close();
  }
});
