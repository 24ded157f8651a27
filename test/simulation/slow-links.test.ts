import { describe, expect, it } from "vitest";
import { encodeOperations } from "../../pkg/storage/index.ts";
import { bytesOf } from "./accidents/stores.ts";
import { startRegions } from "./failover/deployments.ts";
import { ConfiguredNodes } from "./raft/configured-nodes.ts";

const MB = 1_000_000;
/** Bytes per millisecond. */
const MBIT = 125;

/** Each starts a deployment in which `a` takes the writes and `b` replicates them. */
const DEPLOYMENTS = {
  async raft(nodes: ConfiguredNodes): Promise<void> {
    await nodes.found("a");
    await nodes.start(["b", "c"], { RAFT_JOIN: "a:7688" });
  },
  async pair(nodes: ConfiguredNodes): Promise<void> {
    const pair = {
      MODE: "ha_standby",
      HA_PEERS: "a:a:7688,b:b:7688",
      HA_SYNC_MODE: "semi_sync",
      HA_PARTITION_POLICY: "availability",
      HA_AUTO_FAILOVER: "false",
    };
    await nodes.start(["a"], { ...pair, HA_ROLE: "primary" });
    await nodes.start(["b"], { ...pair, HA_ROLE: "standby" });
  },
  regions: startRegions,
};

function put(nodes: ConfiguredNodes, id: string, bytes: number, host = "a"): Promise<unknown> {
  const command = encodeOperations([
    { op: "put_node", id, properties: { text: "x".repeat(bytes) } },
  ]);
  return nodes.node(host).replicator.apply(command, { timeoutMs: 60_000 });
}

async function expectReplicated(
  nodes: ConfiguredNodes,
  id: string,
  withinMs: number,
): Promise<void> {
  for (let ms = 0; ms < withinMs && !(await nodes.has("b", id)); ms += 100)
    await nodes.time.advance(100);
  expect(await nodes.has("b", id), `b has ${id} within ${withinMs} ms`).toBe(true);
}

function setCut(nodes: ConfiguredNodes, cut: boolean): void {
  nodes.network.setLink("a", "b", { cut });
  nodes.network.setLink("b", "a", { cut });
}

it("TR-56 a snapshot whose window takes 40 s to arrive is sent once", async () => {
  const nodes = new ConfiguredNodes();
  await DEPLOYMENTS.pair(nodes);
  await nodes.time.advance(3_000);
  await nodes.run(put(nodes, "large", MB / 2));
  await expectReplicated(nodes, "large", 1_000);
  nodes.network.setLink("a", "b", { bytesPerMs: MBIT / 4, queueBytes: 8 * MB });
  const before = nodes.network.sentBytes("a", "b");
  const { replicator, storage } = nodes.node("a");
  const { length } = await bytesOf(await storage.snapshot());
  await nodes.run(replicator.order("reseed", { node_id: "b" }, { timeoutMs: 120_000 }));
  expect(nodes.events).toContain("b snapshot_received");
  expect(nodes.network.sentBytes("a", "b") - before).toBeLessThan(1.2 * (4 / 3) * length);
});

it.each(["raft", "pair"] as const)(
  "TR-56 a large write is forwarded on a slow link in %s",
  async (mode) => {
    const nodes = new ConfiguredNodes();
    await DEPLOYMENTS[mode](nodes);
    await nodes.time.advance(3_000);
    nodes.network.setAll({ bytesPerMs: MBIT / 2 });
    await expect(nodes.run(put(nodes, "large", MB / 2, "b"))).resolves.toMatchObject({
      replayed: false,
    });
  },
);

// Log entries travel in base64, and the changes of a region as text.
describe.each([
  { mode: "raft", expansion: 4 / 3 },
  { mode: "pair", expansion: 4 / 3 },
  { mode: "regions", expansion: 1 },
] as const)("TR-56 $mode on a slow link", ({ mode, expansion }) => {
  async function running(): Promise<ConfiguredNodes> {
    const nodes = new ConfiguredNodes();
    await DEPLOYMENTS[mode](nodes);
    await nodes.time.advance(6_000);
    await nodes.run(put(nodes, "first", 1));
    await expectReplicated(nodes, "first", 2_000);
    return nodes;
  }

  function expectSentOnce(nodes: ConfiguredNodes, bytes: number, before: number): void {
    const ratio = (nodes.network.sentBytes("a", "b") - before) / (bytes * expansion);
    expect(ratio).toBeGreaterThan(1);
    expect(ratio).toBeLessThan(1.2);
  }

  it.each([
    { mbit: 10, queueBytes: 0 },
    { mbit: 2, queueBytes: 8 * MB },
  ])(
    "sends 4 MB once at $mbit Mbit/s with $queueBytes bytes of queue, and later writes follow",
    async ({ mbit, queueBytes }) => {
      const nodes = await running();
      const before = nodes.network.sentBytes("a", "b");
      nodes.network.setAll({ bytesPerMs: mbit * MBIT, queueBytes });
      const large = Promise.allSettled([put(nodes, "large", 4 * MB)]);
      await expectReplicated(nodes, "large", (4 * MB * expansion) / (mbit * MBIT) + 2_000);
      const small = Promise.allSettled([put(nodes, "small", 1)]);
      await expectReplicated(nodes, "small", 1_000);
      for (const write of [large, small])
        expect(await nodes.run(write)).toMatchObject([{ status: "fulfilled" }]);
      await nodes.time.advance(3_000);
      expectSentOnce(nodes, 4 * MB, before);
    },
  );

  it("sends a backlog of 10 MB once at 10 Mbit/s", async () => {
    const nodes = await running();
    setCut(nodes, true);
    await nodes.time.advance(25_000);
    for (let at = 1; at <= 40; at += 1) await nodes.run(put(nodes, `k${at}`, MB / 4));
    const before = nodes.network.sentBytes("a", "b");
    nodes.network.setAll({ bytesPerMs: 10 * MBIT, cut: false });
    await expectReplicated(nodes, "k40", 20_000);
    await nodes.time.advance(3_000);
    expectSentOnce(nodes, 10 * MB, before);
  });

  it.each(["reset", "black-holed"])("resends what a %s connection lost", async (fault) => {
    const nodes = await running();
    nodes.network.setLink("a", "b", { bytesPerMs: 2 * MBIT, queueBytes: 8 * MB });
    const written = Promise.allSettled([put(nodes, "large", MB)]);
    await nodes.time.advance(2_000);
    expect(await nodes.has("b", "large")).toBe(false);
    if (fault === "reset") nodes.network.reset("a", "b");
    else {
      setCut(nodes, true);
      await nodes.time.advance(25_000);
      expect(nodes.network.hits.timed_out, "redials").toBeGreaterThan(0);
      setCut(nodes, false);
    }
    await expectReplicated(nodes, "large", 15_000);
    await nodes.run(written);
  });
});
