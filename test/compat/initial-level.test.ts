import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import {
  LocalCluster,
  loopbackAddresses,
  type Topology,
} from "../../cmd/testing/launcher/index.ts";
import { httpRequest } from "../harness/http-request.ts";
import { NORNICD, spawnNode } from "../harness/nornicd.ts";
import { requires } from "../harness/prerequisites.ts";
import { RegionsCluster } from "../harness/regions-cluster.ts";
import { buildReleased } from "../harness/released.ts";
import { PREVIOUS_RELEASE, RELEASE_LEVELS } from "../harness/released-files.ts";
import { until } from "../harness/until.ts";
import { repeated } from "../support/lane-sampling.ts";
import { PLACEMENT } from "./mixed-cluster.ts";

const PATIENT = { timeout: 60_000, interval: 100 };
const TOPOLOGIES: readonly Topology[] = [
  { mode: "multi_region", regions: { eu: ["a"], us: ["b"] } },
  { mode: "raft", voters: ["a", "b"] },
  { mode: "ha_standby", members: ["a", "b"] },
];
const STARTS = TOPOLOGIES.flatMap((topology) => ["b", "a"].map((older) => ({ topology, older })));

async function query(url: string, statement: string): Promise<unknown> {
  const { status, text, body } = await httpRequest(`${url}/query`, "POST", { statement });
  expect(status, text).toBe(200);
  return body.rows;
}

it.for(repeated(STARTS.slice(0, 1), STARTS))(
  "UP-4 $topology.mode: a starts before b, and $older runs the previous release",
  requires("history"),
  async ({ topology, older }) => {
    const released = await buildReleased();
    const ids = ["a", "b"];
    const cluster = new LocalCluster({
      topology,
      addresses: await loopbackAddresses(ids),
      directory: mkdtempSync(path.join(tmpdir(), "initial-level-")),
      environment: () => PLACEMENT,
      process: { program: NORNICD },
      spawn: spawnNode,
    });
    onTestFinished(() => cluster.destroy());
    const hasRegions = topology.mode === "multi_region";
    for (const id of ids) {
      await cluster.launch(id, { program: id === older ? released : NORNICD });
      if (hasRegions) await until(`${id} leads`, () => cluster.findLeader([id]));
    }
    const urls = ids.map((id) => cluster.node(id).url);
    for (const url of urls) {
      const level = async () => (await httpRequest(`${url}/admin/upgrade`)).body.level;
      await expect.poll(level, PATIENT).toBe(RELEASE_LEVELS[PREVIOUS_RELEASE]);
      await query(url, "CREATE ({x: 2.0})");
    }
    for (const url of urls)
      await expect.poll(() => query(url, "MATCH (n) RETURN count(n)"), PATIENT).toEqual([[2]]);
  },
);

it("UP-4 MR-68 regions that have never met merge by the newest rules", async () => {
  const folder = mkdtempSync(path.join(tmpdir(), "initial-level-"));
  const cluster = await RegionsCluster.make(folder, {
    nodes: { eu: 1, us: 1 },
    environment: PLACEMENT,
  });
  onTestFinished(async () => {
    await cluster.close();
    rmSync(folder, { recursive: true, force: true });
  });
  cluster.cut();
  const eu = (await cluster.start("eu1")).url;
  const us = (await cluster.start("us1")).url;
  for (const region of cluster.regions()) await cluster.leader(region);
  await query(us, "CREATE FULLTEXT INDEX titles FOR (p:Page) ON EACH [p.title]");
  for (const url of [eu, us]) {
    await query(url, "MERGE (p:Page {u: 1}) SET p.n = coalesce(p.n, 0) + 10");
    await query(url, "CREATE ({x: 2.0, at: datetime()})");
  }
  cluster.heal();
  await cluster.converged();
  expect(await query(eu, "MATCH (p:Page) RETURN p.n")).toEqual([[20]]);
  expect(await cluster.conflicts("eu1")).toEqual([]);

  cluster.cut();
  for (const url of [eu, us])
    await query(url, "MATCH (p:Page), (v {x: 2.0}) WHERE p.n > 0 SET p.n = p.n - 10 DELETE v");
  cluster.heal();
  // The regions made the same change, so their contents are equal even before they exchange it.
  await expect.poll(() => query(eu, "MATCH (p:Page) RETURN p.n"), PATIENT).toEqual([[-20]]);
  await cluster.converged();
  const fields = (await cluster.conflicts("eu1")).map(({ field }) => field);
  expect(fields.sort()).toEqual(["consumed", "consumed", "consumed:property:n"]);
});
