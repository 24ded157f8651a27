import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { NORNICD } from "../harness/nornicd.ts";
import { requires } from "../harness/prerequisites.ts";
import { RegionsCluster } from "../harness/regions-cluster.ts";
import { buildReleased } from "../harness/released.ts";
import { unpackReleased } from "../harness/released-files.ts";
import { PLACEMENT } from "./mixed-cluster.ts";

const IDS = ["eu1", "us1"];
const WRITES = 40;

async function makeRegions(settings = {}): Promise<RegionsCluster> {
  const folder = mkdtempSync(path.join(tmpdir(), "split-regions-"));
  const environment = {
    ...PLACEMENT,
    ...settings,
    NORNICDB_CLUSTER_CROSS_REGION_KEPT_CHANGES: "20",
  };
  const cluster = await RegionsCluster.make(folder, { nodes: { eu: 1, us: 1 }, environment });
  onTestFinished(async () => {
    await cluster.close();
    rmSync(folder, { recursive: true, force: true });
  });
  return cluster;
}

it(
  "MR-73 this version and the previous release merge each other's state",
  requires("history"),
  async () => {
    const cluster = await makeRegions();
    cluster.programs.set("us1", await buildReleased());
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

it(
  "MR-8 MR-78 under manual, regions converge beside the previous release, and keep conflicts after the upgrade",
  requires("history"),
  async () => {
    const cluster = await makeRegions({ NORNICDB_CLUSTER_CONFLICT_STRATEGY: "manual" });
    const released = await buildReleased();
    // A region that this version founds begins at the newest level.
    for (const id of IDS) cluster.programs.set(id, released);
    await cluster.startAll();
    const upgrade = async (id: string) => {
      expect(await cluster.kill(id, "SIGTERM")).toBe(0);
      cluster.programs.set(id, NORNICD);
      await cluster.start(id);
      for (const region of cluster.regions()) await cluster.streams(region);
    };
    const listedAt = async (id: string) =>
      (await cluster.conflicts(id)).map(({ key }) => key).sort();
    await upgrade("eu1");
    cluster.cut();
    for (const id of IDS) for (const key of ["a", "b", "c"]) await cluster.put(id, key, { by: id });
    cluster.heal();
    for (const id of IDS) await expect.poll(() => listedAt(id)).toEqual(["n:a", "n:b", "n:c"]);

    // Below level 15, an assignment in either release ends the conflict in both.
    await cluster.put("eu1", "a", { by: "assignment" });
    await cluster.put("us1", "b", { by: "assignment" });
    for (const id of IDS) await expect.poll(() => listedAt(id)).toEqual(["n:c"]);
    await cluster.converged();

    await upgrade("us1");
    for (const id of IDS)
      expect(await cluster.ctl(id, "upgrade", "finish")).toMatchObject({ code: 0 });
    await cluster.put("us1", "c", { by: "assignment" });
    await cluster.waitForProperties("eu1", "c", { by: "assignment" });
    for (const id of IDS)
      expect(await cluster.conflicts(id)).toMatchObject([{ key: "n:c", superseded: true }]);
  },
);

/**
 * The fixtures are regions at level 8 that have given each other up, and that the release refused to
 * readmit. During the partition, each wrote `shared` and incremented `total` 40 times, and `us`
 * deleted a node.
 */
it("MR-70 regions that 37652fb left split merge after an upgrade", async () => {
  const cluster = await makeRegions();
  for (const id of IDS) {
    unpackReleased("37652fb", `split-${id}`, cluster.folder(id));
    await cluster.start(id);
  }
  for (const region of cluster.regions()) await cluster.leader(region);
  for (const id of IDS) await cluster.put(id, `upgraded-${id}`);
  expect((await cluster.regionOf("us1", "eu")).reason).toContain("nornicctl region readmit eu");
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
