import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import {
  LocalCluster,
  loopbackAddresses,
  type Topology,
} from "../../../cmd/testing/launcher/index.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { NORNICD, spawnNode } from "../../harness/nornicd.ts";
import { untilWritable } from "../../harness/readiness.ts";
import { until } from "../../harness/until.ts";
import { run } from "../../support/nornicctl.ts";

const IDS = ["a", "b"];
const POLLS = 1_200;
const TOPOLOGIES: readonly Topology[] = [
  { mode: "ha_standby", members: IDS },
  { mode: "raft", voters: IDS },
  { mode: "multi_region", regions: { eu: ["a"], us: ["b"] } },
];

/** Follows the guide. Each import holds one node, whose id is that of its member. */
async function startImported(topology: Topology, imported: readonly string[]) {
  const cluster = new LocalCluster({
    topology,
    addresses: await loopbackAddresses(IDS),
    directory: mkdtempSync(path.join(tmpdir(), "offline-modes-")),
    process: { program: NORNICD },
    spawn: spawnNode,
  });
  onTestFinished(() => cluster.destroy());
  for (const id of imported) {
    const args = ["import", "--data-dir", cluster.folder(id), "--nodes=-"];
    const { out, err } = await run(args, cluster.environmentOf(id), `id\n${id}\n`);
    expect(out, err).toContain("next: ");
    if (id === "a" && out.includes("recover --yes"))
      expect((await run(["recover", "--yes"], cluster.environmentOf(id))).exit).toBe(0);
  }
  await Promise.all(IDS.map((id) => cluster.launch(id)));
  return cluster;
}

it.each(TOPOLOGIES)(
  "in $mode, an empty member receives an offline import",
  async (topology) => {
    const cluster = await startImported(topology, ["a"]);
    const { url } = cluster.node("b");
    await until("b has the data", () => cluster.isOk("b", "/nodes/a?consistency=ONE"), POLLS);
    const edge = { from: "a", to: "a", type: "R" };
    await untilWritable(cluster, "b");
    const { status, text } = await httpRequest(`${url}/edges/e`, "PUT", edge);
    expect(status, text).toBeLessThan(300);
    await until("a has the write", () => cluster.isOk("a", "/edges/e?consistency=ONE"), POLLS);
    const verify = async () => (await run(["verify", "--endpoint", url])).exit === 0;
    await until("the replicas are equal", verify, POLLS);
  },
  120_000,
);

it.each(TOPOLOGIES)(
  "HI-12 in $mode, two imports are not taken for replicas",
  async (topology) => {
    const cluster = await startImported(topology, IDS);
    const health = async () => (await httpRequest(`${cluster.node("b").url}/health`)).text;
    await until(
      "b reports the conflict",
      async () => /a foreign history|different histories/.test(await health()),
      POLLS,
    );
    expect(await cluster.isOk("b", "/nodes/b?consistency=ONE")).toBe(true);
    expect(await cluster.isOk("b", "/nodes/a?consistency=ONE")).toBe(false);
  },
  120_000,
);
