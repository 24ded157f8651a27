import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { requires } from "../harness/prerequisites.js";
import { RegionsCluster } from "../harness/regions-cluster.js";
import { buildReleased } from "../harness/released.js";
import { PREVIOUS_RELEASE, releasesFrom } from "../harness/released-files.js";
import { until } from "../harness/until.js";
import { repeated } from "../support/lane-sampling.js";
import { PLACEMENT } from "./mixed-cluster.js";

const IDS = ["eu1", "us1"];
const WRITES = 40;

async function makeRegions(): Promise<RegionsCluster> {
  const folder = mkdtempSync(path.join(tmpdir(), "split-regions-"));
  const environment = { ...PLACEMENT, NORNICDB_CLUSTER_CROSS_REGION_KEPT_CHANGES: "20" };
  const cluster = await RegionsCluster.make(folder, { nodes: { eu: 1, us: 1 }, environment });
  onTestFinished(async () => {
    await cluster.close();
    rmSync(folder, { recursive: true, force: true });
  });
  return cluster;
}

it.for(repeated([PREVIOUS_RELEASE], releasesFrom("689cf09")))(
  "MR-73 this version and %s merge each other's state",
  requires("history"),
  async (release) => {
    const cluster = await makeRegions();
    cluster.programs.set("us1", await buildReleased(release));
    await cluster.startAll();
    for (const id of ["deleted", "total", "untouched"]) await cluster.put("eu1", id, { n: 0 });
    await cluster.converged();
    cluster.cut();
    await cluster.request("us1", "/nodes/deleted", "DELETE");
    for (const id of IDS) {
      await cluster.put(id, `from-${id}`);
      await cluster.put(id, "shared", { by: id });
      for (let at = 0; at < WRITES; at += 1)
        await cluster.request(id, "/nodes/total/increment", "POST", { property: "n", by: 1 });
      await expect.poll(() => cluster.log(id)).toContain("region_past_retention");
      // Discards the messages in flight, which could deliver every dropped change after the heal.
      expect(await cluster.kill(id, "SIGTERM")).toBe(0);
      await cluster.start(id);
    }
    cluster.heal();
    await cluster.converged();
    for (const id of IDS) await expect.poll(() => cluster.log(id)).toContain("region_merged");
    expect(JSON.parse(await cluster.content("eu1"))).toMatchObject({
      nodes: [
        { id: "from-eu1" },
        { id: "from-us1" },
        { id: "shared" },
        { id: "total", properties: { n: 2 * WRITES } },
        { id: "untouched" },
      ],
      conflicts: [{ key: "n:shared", winner: { value: "us1" }, losers: [{ value: "eu1" }] }],
    });
  },
);

it("MR-70 regions that 37652fb left split merge after an upgrade", {
  ...requires("history"),
  timeout: 300_000,
}, async () => {
  const cluster = await makeRegions();
  const released = await buildReleased("37652fb");
  for (const id of IDS) cluster.programs.set(id, released);
  await cluster.startAll();
  expect(await cluster.request("eu1", "/admin/upgrade/finish", "POST", {})).toMatchObject({
    status: 200,
  });
  for (const id of IDS)
    await until(
      `${id} is at level 8`,
      async () => (await cluster.request(id, "/admin/upgrade")).body.level === 8,
    );
  await cluster.put("eu1", "total", { n: 0 });
  await cluster.put("eu1", "deleted");
  await cluster.converged();

  cluster.cut();
  await cluster.request("us1", "/nodes/deleted", "DELETE");
  for (const id of IDS) {
    await cluster.put(id, "shared", { by: id });
    for (let at = 0; at < WRITES; at += 1)
      await cluster.request(id, "/nodes/total/increment", "POST", { property: "n", by: 1 });
    await until(
      `${id} gives up`,
      async () => (await cluster.health(id)).regions[0].state === "given_up",
    );
  }
  cluster.heal();
  await until("the release refuses to readmit", async () => {
    const { text } = await cluster.request("us1", "/admin/region/readmit", "POST", {
      region: "eu",
    });
    return text.includes("it refuses this region: lost");
  });

  for (const id of IDS) {
    expect(await cluster.kill(id, "SIGTERM")).toBe(0);
    cluster.programs.delete(id);
    await cluster.start(id);
    await cluster.put(id, `upgraded-${id}`);
  }
  const { inactive } = (await cluster.health("eu1")).history;
  expect(inactive.join()).toContain("consume the same entity");
  expect((await cluster.regionOf("us1", "eu")).reason).toContain("nornicctl region readmit eu");
  expect((await cluster.ctl("us1", "region", "readmit", "eu")).err).toContain(
    "nornicctl upgrade finish",
  );
  expect(await cluster.ctl("us1", "upgrade", "finish")).toMatchObject({ code: 0 });
  expect(await cluster.ctl("us1", "region", "readmit", "eu")).toMatchObject({ code: 0, err: "" });
  await cluster.converged();
  for (const region of cluster.regions()) await cluster.streams(region);
  expect(JSON.parse(await cluster.content("eu1"))).toMatchObject({
    nodes: [
      { id: "shared" },
      { id: "total", properties: { n: 2 * WRITES } },
      { id: "upgraded-eu1" },
      { id: "upgraded-us1" },
    ],
    conflicts: [{ key: "n:shared", winner: { value: "us1" }, losers: [{ value: "eu1" }] }],
  });
});
