import { describe, expect, it, onTestFinished } from "vitest";
import { GRAPH_KIND } from "../../pkg/database/wiring/graph-kind.ts";
import { createMemoryStorage, type MemoryStorage } from "../../pkg/storage/index.ts";
import { DEFINED_KIND } from "../../pkg/wiring/kinds/defined.ts";
import { OWN_KIND, ownKind } from "../../pkg/wiring/kinds/own.ts";
import { openRegionStore } from "./accidents/stores.ts";
import { ConfiguredNodes, type Program } from "./raft/configured-nodes.ts";

const SETTLE_MS = 6_000;
const OTHER: Program = { kind: DEFINED_KIND };
const ALONE = { RAFT_BOOTSTRAP: "true" };
const JOIN = { RAFT_JOIN: "a:7688" };
const IDLE = { RAFT_BOOTSTRAP: "false" };
const PEERS = "a:a:7688,b:b:7688,x:x:7688";

async function running(): Promise<ConfiguredNodes> {
  const nodes = new ConfiguredNodes();
  await nodes.found("a");
  await nodes.write("first");
  await nodes.time.advance(1_000);
  return nodes;
}

function addMember(nodes: ConfiguredNodes): Promise<unknown> {
  const args = { node_id: "x", address: "x:7688" };
  return nodes.run(nodes.node("a").replicator.order("add member", args));
}

async function expectRefused(nodes: ConfiguredNodes, kind = DEFINED_KIND): Promise<void> {
  await nodes.time.advance(SETTLE_MS);
  const health = await nodes.health("x");
  expect(health).toMatchObject({ healthy: false, leaderId: null });
  expect(health.reason).toContain("holds a graph");
  expect(health.reason).toContain(`node "x" holds ${kind.description}`);
  expect(health.reason).toContain("correct the peer addresses");
  expect(await nodes.has("x", "first")).toBe(false);
}

async function expectServing(nodes: ConfiguredNodes, stateOfPeer?: string): Promise<void> {
  await nodes.write("second");
  const { healthy, reason, peers } = await nodes.health(await nodes.leader());
  expect({ healthy, reason }).toEqual({ healthy: true, reason: null });
  expect(peers.find(({ address }) => address === "x:7688")?.state).toBe(stateOfPeer);
}

describe("TR-55 a node of another kind of state", () => {
  it.each([DEFINED_KIND, OWN_KIND, ownKind({ name: "ledger" })])(
    "cannot join as $name",
    async (kind) => {
      const nodes = await running();
      await nodes.start(["x"], JOIN, { kind });
      await expectRefused(nodes, kind);
      await expectServing(nodes);
    },
  );

  it("reports the kind instead of advising an upgrade if the format levels differ too", async () => {
    const nodes = await running();
    const storage = Object.assign(createMemoryStorage(), {
      format: () => ({ level: 1, newest: 1 }),
    });
    await nodes.start(["x"], JOIN, { ...OTHER, storage });
    await expectRefused(nodes);
  });

  it("cannot be added, until the right program runs there", async () => {
    const nodes = await running();
    await nodes.start(["x"], IDLE, OTHER);
    await expect(addMember(nodes)).rejects.toMatchObject({
      code: "CONFLICT",
      message: expect.stringMatching(/x was not added.*defineStateMachine.*a graph/),
    });
    await expectRefused(nodes);
    await expectServing(nodes);
    nodes.wipe("x");
    await nodes.start(["x"], IDLE);
    await addMember(nodes);
    await nodes.time.advance(SETTLE_MS);
    expect(await nodes.voters()).toEqual(["a", "x"]);
  });

  it("gets no data and no vote if it starts after it was added", async () => {
    const nodes = await running();
    await addMember(nodes);
    await nodes.start(["x"], IDLE, OTHER);
    await expectRefused(nodes);
    await expectServing(nodes, "wrong_kind");
    nodes.kill("x");
    await nodes.time.advance(SETTLE_MS);
    await expectServing(nodes, "unreachable");
  });

  it("takes no part in bootstrap", async () => {
    const nodes = new ConfiguredNodes();
    const settings = { RAFT_BOOTSTRAP: "once", RAFT_PEERS: PEERS };
    await nodes.start(["x"], settings, OTHER);
    await nodes.start(["a", "b"], settings);
    await expectRefused(nodes);
    expect((await nodes.health("a")).reason).toContain(DEFINED_KIND.description);
  });

  it.each(["name", "address"])("cannot replace a standby that is known by %s", async (by) => {
    const nodes = new ConfiguredNodes();
    const pair = (role: string, peer: string) => ({
      MODE: "ha_standby",
      HA_ROLE: role,
      HA_SYNC_MODE: "async",
      HA_PARTITION_POLICY: "availability",
      ...(by === "name" ? { HA_PEERS: "a:a:7688,x:x:7688" } : { HA_PEER_ADDR: `${peer}:7688` }),
    });
    await nodes.start(["a"], pair("primary", "x"));
    await nodes.start(["x"], pair("standby", "a"));
    await nodes.write("first");
    nodes.wipe("x");
    await nodes.start(["x"], pair("standby", "a"), OTHER);
    await nodes.time.advance(40_000);
    await expectRefused(nodes);
    await expectServing(nodes, "wrong_kind");
  });

  it("is neither a member of a region nor a remote region", async () => {
    const nodes = new ConfiguredNodes();
    const store = await openRegionStore(new Map(), "nornicdb", nodes.time.clock({}));
    onTestFinished(() => store.dispose());
    const region = { ...ALONE, MODE: "multi_region", REGION_ID: "eu", REMOTE_REGIONS: "us:x:7688" };
    await nodes.start(["a"], region, { storage: store.storage as MemoryStorage });
    await nodes.start(["x"], JOIN, OTHER);
    await expectRefused(nodes);
    const { peers, regions } = await nodes.health("a");
    expect(peers).toEqual([]);
    expect(regions?.[0]?.reason).toContain(DEFINED_KIND.description);
  });

  it("does not disconnect the member whose id it has", async () => {
    const nodes = await running();
    await nodes.start(["b"], JOIN);
    await nodes.time.advance(SETTLE_MS);
    await nodes.start(["x"], { ...JOIN, NODE_ID: "b" }, OTHER);
    for (let round = 0; round < 100; round += 1) {
      await nodes.time.advance(20);
      expect((await nodes.health("b")).peers).toMatchObject([{ state: "connected" }]);
    }
  });
});

it("TR-55 a state machine that wraps the graph joins a graph", async () => {
  const nodes = await running();
  await nodes.start(["x"], JOIN, { kind: { ...OWN_KIND, peerName: GRAPH_KIND.name } });
  await nodes.time.advance(SETTLE_MS);
  expect(await nodes.voters()).toEqual(["a", "x"]);
});

it("a member whose address cannot be dialled is rejected", async () => {
  const nodes = await running();
  const added = nodes
    .node("a")
    .replicator.order("add member", { node_id: "x", address: "x:76880" });
  await expect(nodes.run(added)).rejects.toMatchObject({ code: "INVALID" });
  await expectServing(nodes);
});
