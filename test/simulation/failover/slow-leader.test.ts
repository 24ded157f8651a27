import { describe, expect, it } from "vitest";
import type { ConfiguredNodes } from "../raft/configured-nodes.ts";
import { create, startPair, startRaft, startReplicatedRegion } from "./deployments.ts";

/** Writes twice a second through `b`, and requires that every write succeeds. */
async function writeFor(nodes: ConfiguredNodes, seconds: number, before = () => {}) {
  const writes: Promise<string>[] = [];
  for (let step = 0; step < 2 * seconds; step += 1) {
    before();
    writes.push(create(nodes, "b", `k${nodes.time.monotonicMs()}`));
    await nodes.time.advance(500);
  }
  expect(new Set(await nodes.run(Promise.all(writes)))).toEqual(new Set(["ok"]));
}

const handovers = ({ events }: ConfiguredNodes) =>
  events.filter((line) => line.endsWith(" slow_leader"));

describe.each([
  ["raft", ["a", "b", "c"], () => startRaft()],
  ["a region", ["a", "b", "c"], () => startReplicatedRegion()],
  ["a pair", ["a", "b"], () => startPair()],
])("DR-22 in %s", (_name, hosts, start) => {
  it("a leader whose syncs take 1 s hands over, and writes are fast again", async () => {
    const nodes = await start();
    nodes.disk("a").syncDelayMs = 1_000;
    await writeFor(nodes, 25);
    expect(handovers(nodes)).toEqual(["a slow_leader"]);
    const startMs = nodes.time.monotonicMs();
    await nodes.write("fast");
    expect(nodes.time.monotonicMs() - startMs).toBeLessThan(100);
  });

  it("a leader stays through a short slowdown, and when all disks are slow", async () => {
    const nodes = await start();
    nodes.disk("a").syncDelayMs = 1_000;
    await writeFor(nodes, 3);
    nodes.disk("a").syncDelayMs = 1;
    await writeFor(nodes, 6);
    for (const host of hosts) nodes.disk(host).syncDelayMs = 400;
    await writeFor(nodes, 20);
    expect(handovers(nodes)).toEqual([]);
  });

  it("slowness that follows the role does not make leadership circulate", async () => {
    const nodes = await start();
    await writeFor(nodes, 60, () => {
      for (const host of hosts)
        nodes.disk(host).syncDelayMs = nodes.node(host).replicator.isLeader() ? 400 : 1;
    });
    expect(handovers(nodes)).toHaveLength(hosts.length - 1);
  });
});

it.each([{ HA_SYNC_MODE: "sync" }, { HA_AUTO_FAILOVER: "false" }])(
  "DR-22 a slow primary stays with %o",
  async (settings) => {
    const nodes = await startPair(settings);
    nodes.disk("a").syncDelayMs = 400;
    await writeFor(nodes, 15);
    expect(handovers(nodes)).toEqual([]);
  },
);
