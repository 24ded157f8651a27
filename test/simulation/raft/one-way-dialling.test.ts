import { expect, it } from "vitest";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { create, startPair } from "../failover/deployments.ts";
import { ConfiguredNodes } from "./configured-nodes.ts";

it("RB-15 a follower is not ready while it cannot dial a leader that can dial it", async () => {
  const nodes = new ConfiguredNodes();
  await nodes.found("a");
  await nodes.start(["b", "c"], { RAFT_JOIN: "a:7688" });
  await nodes.time.advance(6_000);
  nodes.network.setLink("b", "a", { refuse: true });
  nodes.network.reset("a", "b");
  await nodes.time.advance(1_000);
  expect(await nodes.health("b"), "a brief outage").toMatchObject({ healthy: true });

  await nodes.time.advance(2_000);
  expect(await nodes.health("b")).toMatchObject({
    healthy: false,
    leaderId: "a",
    catchingUp: expect.stringContaining("cannot connect to the leader a at a:7688"),
  });
  expect(await nodes.health("c")).toMatchObject({ healthy: true });

  nodes.network.setLink("b", "a", { refuse: false });
  await nodes.time.advance(6_000);
  expect(await nodes.health("b")).toMatchObject({ healthy: true });
  const command = encodeOperations([{ op: "put_node", id: "forwarded", properties: {} }]);
  await nodes.run(nodes.node("b").replicator.apply(command));
});

it("RB-15 a standby is not ready while it cannot dial a primary that can dial it", async () => {
  const nodes = await startPair({ HA_AUTO_FAILOVER: "false" });
  nodes.network.setLink("b", "a", { refuse: true });
  nodes.network.reset("a", "b");
  await nodes.time.advance(6_000);
  expect(await nodes.health("b")).toMatchObject({
    healthy: false,
    catchingUp: expect.stringContaining("cannot connect to the leader a at a:7688"),
  });

  nodes.network.setLink("b", "a", { refuse: false });
  await nodes.time.advance(6_000);
  expect(await nodes.health("b")).toMatchObject({ healthy: true });
  expect(await nodes.run(create(nodes, "b", "forwarded"))).toBe("ok");

  nodes.kill("a");
  await nodes.time.advance(10_000);
  expect((await nodes.health("b")).catchingUp, "a dead primary leaves stale reads").toBeNull();
});

it.each([
  { syncMode: "semi_sync", regainsWitness: false, primary: "b" },
  { syncMode: "async", regainsWitness: false, primary: "b" },
  { syncMode: "async", regainsWitness: true, primary: "a" },
])(
  "HA-46 a primary with the longer log cannot dial: %o",
  async ({ syncMode, regainsWitness, primary }) => {
    const nodes = await startPair({ HA_SYNC_MODE: syncMode });
    await nodes.write("before");
    await nodes.time.advance(500);
    for (const peer of ["b", "w"]) {
      nodes.network.setLink("a", peer, { refuse: true });
      nodes.network.reset("a", peer);
    }
    void create(nodes, "a", "unreplicated");
    await nodes.until("a is fenced", () => nodes.events.includes("a fenced"));
    nodes.network.setLink("a", "w", { refuse: !regainsWitness });
    expect(await nodes.leader()).toBe(primary);
    expect(await nodes.run(create(nodes, primary, "after"))).toBe("ok");
    expect(await nodes.has(primary, "before")).toBe(true);
    await nodes.time.advance(2_000);
    expect(nodes.events.includes("a salvaged")).toBe(primary === "b");
  },
);
