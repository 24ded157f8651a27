import { beforeAll, expect, it } from "vitest";
import { GRAPH_KIND } from "../../pkg/database/wiring/graph-kind.ts";
import { createMemoryStorage, encodeOperations } from "../../pkg/storage/index.ts";
import { preloadModes } from "../../pkg/wiring/create-replicator.ts";
import { ConfiguredNodes } from "./raft/configured-nodes.ts";

const PAIR = { MODE: "ha_standby", HA_SYNC_MODE: "async", HA_AUTO_FAILOVER: "false" };
const MODES = [
  { mode: "raft", a: {}, b: { RAFT_JOIN: "a:7688" } },
  {
    mode: "ha_standby",
    a: { ...PAIR, HA_ROLE: "primary", HA_PEER_ADDR: "b:7688" },
    b: { ...PAIR, HA_ROLE: "standby", HA_PEER_ADDR: "a:7688" },
  },
];

beforeAll(() => preloadModes(GRAPH_KIND));

it.each(MODES)(
  "SX-20 a node that crashes after freeing its staged snapshot receives another, in $mode",
  async ({ mode, a, b }) => {
    const nodes = new ConfiguredNodes();
    const source = createMemoryStorage();
    // Node a never restarts, so its log may be compacted.
    source.durablePosition = () => source.getWALPosition();
    if (mode === "raft") await nodes.found("a");
    await nodes.start(["a"], a, { storage: source });
    if (mode === "ha_standby") await nodes.start(["b"], b);
    await nodes.time.advance(3_000);
    const { replicator } = nodes.node(await nodes.leader());
    const properties = { text: "x".repeat(1_100_000) };
    await nodes.run(
      replicator.apply(encodeOperations([{ op: "put_node", id: "old", properties }])),
    );
    await nodes.time.advance(2_000);
    await nodes.run(replicator.order("reclaim space", {}));
    if (mode === "ha_standby") nodes.wipe("b");

    const storage = createMemoryStorage();
    let isInstalling = false;
    storage.restore = () => {
      isInstalling = true;
      return new Promise(() => {});
    };
    await nodes.start(["b"], b, { storage });
    await nodes.until("the installation", () => isInstalling);
    nodes.disk("b").open("/replication/incoming/incoming.snapshot", "write").truncate(0);
    nodes.kill("b");

    await nodes.start(["b"], b);
    await nodes.write("new");
    await nodes.time.advance(15_000);
    expect(nodes.events.filter((event) => event === "b snapshot_received")).toHaveLength(2);
    expect([await nodes.has("b", "old"), await nodes.has("b", "new")]).toEqual([true, true]);
    expect(await nodes.health("b")).toMatchObject({ healthy: true });
  },
);
