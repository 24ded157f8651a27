import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import Database from "better-sqlite3";
import { afterEach, beforeEach, expect, it } from "vitest";
import { untilWritable } from "../../harness/readiness.ts";
import { RegionsCluster } from "../../harness/regions-cluster.ts";
import { until } from "../../harness/until.ts";
import { CounterWorkload } from "../../harness/workloads/counter-workload.ts";
import { runNornicctl } from "../../support/nornicctl.ts";

let folder: string;
let regions: RegionsCluster;

beforeEach(() => {
  folder = mkdtempSync(path.join(tmpdir(), "region-recovery-"));
});
afterEach(async () => {
  await regions.close();
  rmSync(folder, { recursive: true });
});

async function start(nodes: Readonly<Record<string, number>>): Promise<void> {
  regions = await RegionsCluster.make(folder, { nodes });
  await regions.startAll();
  await write("us1", "first", 1);
  await regions.converged();
}

async function write(at: string, prefix: string, count: number): Promise<void> {
  await untilWritable(regions, at, regions.members(at.slice(0, 2)));
  for (let n = 0; n < count; n += 1) {
    const { status, text } = await regions.put(at, `${prefix}${n}`, { n });
    expect(status, text).toBeLessThan(300);
  }
}

async function offline(id: string, ...args: string[]): Promise<void> {
  const { code, err } = await runNornicctl(args, regions.environment(id));
  expect(code, err).toBe(0);
}

async function expectNodes(count: number): Promise<void> {
  await regions.converged();
  expect((await regions.request("us1", "/counts")).body.nodes).toBe(count);
}

it("MR-62 MR-63 MR-65 a restored region catches up, or is refused until it rejoins if it has written", async () => {
  await start({ eu: 1, us: 1 });
  await write("eu1", "early", 1);
  const snapshot = path.join(folder, "eu.snap");
  expect(await regions.ctl("eu1", "snapshot", "save", snapshot)).toMatchObject({ code: 0 });
  await write("eu1", "lost", 10);
  await regions.converged();
  await regions.kill("eu1", "SIGTERM");
  const image = path.join(folder, "image");
  cpSync(regions.folder("eu1"), image, { recursive: true });
  await offline("eu1", "snapshot", "restore", "--force", snapshot);
  await regions.start("eu1");
  await regions.waitForProperties("eu1", "lost9", { n: 9 });
  await write("eu1", "later", 10);
  await expectNodes(22);

  await regions.kill("eu1");
  regions.wipe("eu1");
  cpSync(image, regions.folder("eu1"), { recursive: true });
  regions.cut();
  await regions.start("eu1");
  await write("eu1", "forked", 15);
  regions.heal();
  await until("both regions report the fork", async () => {
    const reasons = [await regions.health("eu1"), await regions.regionOf("us1", "eu")];
    return reasons.every(({ reason }) => /rejoin --from us/.test(reason));
  });
  const refused = await regions.put("eu1", "refused");
  expect(refused.body).toMatchObject({ code: "CONFLICT", outcome: "not_applied" });
  expect(await regions.isOk("eu1", "/readyz")).toBe(false);
  expect(await regions.isOk("us1", "/readyz")).toBe(true);
  expect(await regions.properties("eu1", "forked14")).toEqual({ n: 14 });
  expect(await regions.properties("us1", "forked14")).toBeUndefined();
  for (const id of ["eu1", "us1"]) {
    for (const command of [["status"], ["region", "status"], ["verify"]]) {
      const out = expect.stringContaining("nornicctl region rejoin --from us");
      expect(await regions.ctl(id, ...command)).toMatchObject({ code: 2, out });
    }
  }
  const { out } = await regions.ctl("eu1", "region", "rejoin");
  expect(out).toContain("only in eu  15 writes made in eu (12 to 26)\n");
  expect(out).toContain("only in us  10 writes made in eu (12 to 21)\nnothing was changed");
  expect(await regions.ctl("eu1", "region", "rejoin", "--yes")).toMatchObject({ code: 0 });
  await write("eu1", "last", 1);
  await expectNodes(23);
}, 300_000);

it("MR-63 recover on a survivor that lacks writes gets them back from the other region", async () => {
  await start({ eu: 3, us: 1 });
  await regions.kill("eu3");
  await write("eu1", "missed", 5);
  await regions.converged();
  for (const id of ["eu1", "eu2"]) await regions.kill(id);
  await offline("eu3", "recover", "--yes");
  await regions.start("eu3");
  await regions.waitForProperties("eu3", "missed4", { n: 4 });
  await write("eu3", "new", 8);
  await expectNodes(14);
}, 300_000);

it("MR-67 records that were altered or removed in the file are repaired while writes continue", async () => {
  await start({ eu: 1, us: 1 });
  await write("eu1", "x", 3);
  await regions.converged();
  await regions.kill("eu1", "SIGTERM");
  const store = new Database(path.join(regions.folder("eu1"), "graph.db"));
  store.exec(`UPDATE nodes SET properties = '{"n":99}', version = 1 WHERE id = 'x1';
    DELETE FROM nodes WHERE id = 'x2'; DELETE FROM region_things WHERE key = 'n:x2'`);
  store.close();
  await regions.start("eu1");
  const counting = new CounterWorkload(() => [regions.node("us1").url], "x0", 1);
  for (const n of [1, 2]) await regions.waitForProperties("eu1", `x${n}`, { n });
  const verified = await regions.ctl("eu1", "verify");
  await regions.waitForProperties("eu1", "x0", { n: await counting.stop() });
  expect(verified).toMatchObject({ code: 0, out: expect.stringContaining("region us: equal") });
  const { text } = await regions.request("eu1", "/metrics");
  expect(text).toContain('nornicdb_region_repairs_total{region="us"} 2');
  const repair = await regions.ctl("eu1", "region", "repair", "--from", "us");
  expect(repair).toMatchObject({ code: 0, out: "no entity differs from region us\n" });
}, 300_000);
