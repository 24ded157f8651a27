import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import Database from "better-sqlite3";
import { afterAll, beforeAll, expect, test } from "vitest";
import { corruptStandalone, makeStore } from "../../harness/faults/corruption.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { NORNICCTL, startNornicd } from "../../harness/nornicd.ts";
import { until } from "../../harness/until.ts";
import { repeated } from "../../support/lane-sampling.ts";
import { strayLabelEntry } from "../../support/stray-label-entry.ts";

let folder: string;
beforeAll(async () => {
  folder = mkdtempSync(path.join(tmpdir(), "rot-"));
  await makeStore(folder, true);
});
afterAll(() => rmSync(folder, { recursive: true }));

test("DG-1 DR-10 a standalone node with bit rot returns correct data, reports the corruption, or names the remedy", async () => {
  for (let seed = 1; seed <= repeated(2, 4); seed += 1) {
    expect(["refused", "healthy", "known"]).toContain(await corruptStandalone(folder, seed));
  }
});

/** Copies the store and corrupts the copy with the given SQL. */
function corruptCopy(sql: string): string {
  const dataDir = `${folder}-${sql.length}`;
  cpSync(folder, dataDir, { recursive: true });
  const file = new Database(path.join(dataDir, "graph.db"));
  file.exec(sql);
  file.close();
  return dataDir;
}

test("DR-10 metrics count a missing entity that no check can identify", async () => {
  const dataDir = corruptCopy("DELETE FROM nodes WHERE id = 'k1'");
  const node = await startNornicd({ dataDir });
  try {
    await until("the damage is counted", async () => {
      const { text } = await httpRequest(`${node.url}/metrics`);
      return Number(/^nornicdb_storage_damaged_things (\d+)$/m.exec(text)?.[1]) > 0;
    });
  } finally {
    await node.kill("SIGTERM");
    rmSync(dataDir, { recursive: true });
  }
});

test("DG-6 a write succeeds despite corrupt secondary indexes, and the node keeps running", async () => {
  const dataDir = corruptCopy(strayLabelEntry("New", "k1"));
  const node = await startNornicd({ dataDir });
  try {
    const put = await httpRequest(`${node.url}/nodes/k1`, "PUT", {
      labels: ["New"],
      properties: {},
    });
    expect(put.status).toBe(200);
    expect((await httpRequest(`${node.url}/nodes?label=New`)).body.items).toHaveLength(1);
  } finally {
    await node.kill("SIGTERM");
    rmSync(dataDir, { recursive: true });
  }
});

test("DG-1 a standalone node that cannot apply a write reports the corruption and the repair command at each start", async () => {
  const wrong = `UPDATE nodes SET properties = '{"i":"wrong"}' WHERE id = 'k1'`;
  const dataDir = corruptCopy(`${wrong}; DELETE FROM applied`);
  try {
    const node = await startNornicd({ dataDir });
    const patch = await httpRequest(`${node.url}/nodes/k1`, "PATCH", { properties: { late: 1 } });
    expect(patch.body).toMatchObject({ code: "COMMIT_UNKNOWN", outcome: "unknown" });
    expect((await node.exited).code).toBe(70);
    const said = /node \\"k1\\" is corrupt.*nornicctl damage repair/;
    await expect(startNornicd({ dataDir })).rejects.toThrow(said);
    const repair = ["damage", "repair", "--accept-loss", "--data-dir", dataDir];
    const text = execFileSync(process.execPath, [NORNICCTL, ...repair], { encoding: "utf8" });
    expect(text).toContain('node "k1"');
    const { url, kill } = await startNornicd({ dataDir });
    expect((await httpRequest(`${url}/nodes/k1`)).status).toBe(404);
    expect((await httpRequest(`${url}/nodes/k2`)).status).toBe(200);
    await kill("SIGTERM");
  } finally {
    rmSync(dataDir, { recursive: true });
  }
});
