import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { HaStandbyReplicator } from "../../../pkg/replication/client/index.ts";
import { type NodeTime, VirtualTime } from "../../support/index.ts";
import type { ConfiguredNodes, Settings } from "../raft/configured-nodes.ts";
import { create, startPair, startRaft, startRegions, startStandalone } from "./deployments.ts";

const OVERDUE = {
  state: "unavailable",
  healthy: false,
  reason: expect.stringContaining("has not finished a sync"),
};

async function stall(nodes: ConfiguredNodes, host: string): Promise<void> {
  await nodes.write("before");
  await nodes.time.advance(100);
  nodes.disk(host).stall();
  void create(nodes, "a", "pending");
  await nodes.time.advance(12_000);
}

async function expectRecovery(nodes: ConfiguredNodes, host: string): Promise<void> {
  nodes.disk(host).unstall();
  await nodes.time.advance(4_000);
  expect(await nodes.run(create(nodes, host, "after"))).toBe("ok");
  await nodes.time.advance(500);
  expect(await nodes.health(host)).toMatchObject({ state: "ready", healthy: true });
  for (const id of ["before", "after"]) expect(await nodes.has(host, id)).toBe(true);
}

describe("DR-20 an overdue sync", () => {
  it.each([
    ["a standalone node", "a", startStandalone],
    ["a leader", "a", startRaft],
    ["a follower", "b", startRaft],
    ["the leader of a region", "a", startRegions],
  ])("makes %s unready until it returns", async (_role, host, start) => {
    const nodes = await start();
    await stall(nodes, host);
    expect(await nodes.health(host)).toMatchObject(OVERDUE);
    await expectRecovery(nodes, host);
    expect(nodes.events.filter((line) => line.includes(" sync_"))).toEqual([
      `${host} sync_overdue`,
      `${host} sync_resumed`,
    ]);
  });

  it("is not a series of slow syncs", async () => {
    const nodes = await startStandalone();
    nodes.disk("a").syncDelayMs = 2_000;
    for (let second = 0; second < 20; second += 1) {
      void create(nodes, "a", `k${second}`);
      await nodes.time.advance(1_000);
    }
    expect(nodes.events).not.toContain("a sync_overdue");
  });

  it("excludes the time in which the process was suspended", async () => {
    const clocks = vi.spyOn(VirtualTime.prototype, "clock");
    onTestFinished(() => clocks.mockRestore());
    const nodes = await startStandalone();
    const clock = clocks.mock.results[0]?.value as NodeTime;
    nodes.disk("a").stall();
    void create(nodes, "a", "pending");
    for (let round = 0; round < 10; round += 1) {
      await nodes.time.advance(10);
      clock.pause();
      await nodes.time.advance(30_000);
      clock.resume();
    }
    expect(nodes.events).not.toContain("a sync_overdue");
    await nodes.time.advance(7_000);
    expect(nodes.events).toContain("a sync_overdue");
  });
});

const CONTINUING: readonly Settings[] = [
  { HA_SYNC_MODE: "async" },
  { HA_SYNC_MODE: "semi_sync" },
  { HA_SYNC_MODE: "sync", HA_SYNC_FALLBACK: "async:2s" },
  { HA_ARBITER: "peer", HA_PARTITION_POLICY: "availability" },
];

describe("HA-43 a primary whose sync is overdue", () => {
  it.each([...CONTINUING, { HA_ARBITER: "peer" }])("hands over: %o", async (settings) => {
    const nodes = await startPair(settings);
    await stall(nodes, "a");
    expect(await nodes.run(create(nodes, "b", "during"))).toBe("ok");
    expect(await nodes.health("a")).toMatchObject({ ...OVERDUE, isLeader: false });
    await expectRecovery(nodes, "a");
    expect(await nodes.health("a")).toMatchObject({ leaderId: "b", inSync: true });
    expect(await nodes.has("a", "during")).toBe(true);
    expect(nodes.events).not.toContain("a salvaged");
  });

  it.each(CONTINUING.slice(0, 3))("hands back if its first sync hangs: %o", async (settings) => {
    const nodes = await startPair(settings);
    await nodes.write("before");
    nodes.node("b").replicator.onEvent((event) => {
      if (event.kind === "role" && event.role === "primary") nodes.disk("b").stall();
    });
    nodes.disk("b").syncDelayMs = 1;
    (nodes.node("a").replicator as HaStandbyReplicator).transferLeadership().catch(() => {});
    await nodes.time.advance(12_000);
    expect(nodes.events).toContain("b became_primary");
    expect(nodes.events).not.toContain("b primary_ready");
    expect(await nodes.run(create(nodes, "a", "during"))).toBe("ok");
    await expectRecovery(nodes, "b");
  });

  it.each(["stopped", "stalled too"])("keeps its role if the standby is %s", async (fault) => {
    const nodes = await startPair();
    await nodes.write("before");
    if (fault === "stopped") nodes.kill("b");
    else nodes.disk("b").stall();
    nodes.disk("a").stall();
    void create(nodes, "a", "pending");
    await nodes.time.advance(12_000);
    expect(await nodes.health("a")).toMatchObject({ ...OVERDUE, role: "primary" });
    await expectRecovery(nodes, "a");
  });

  it("waits for an operator's switchover if automatic failover is off", async () => {
    const nodes = await startPair({ HA_AUTO_FAILOVER: "false" });
    await stall(nodes, "a");
    expect(await nodes.leader()).toBe("a");
    await nodes.run((nodes.node("a").replicator as HaStandbyReplicator).transferLeadership());
    expect(await nodes.run(create(nodes, "b", "during"))).toBe("ok");
  });
});

describe("HA-44 a standby whose sync is overdue", () => {
  it.each(CONTINUING)("leaves the in-sync set until it returns: %o", async (settings) => {
    const nodes = await startPair(settings);
    await stall(nodes, "b");
    expect(await nodes.run(create(nodes, "a", "during"))).toBe("ok");
    expect(await nodes.health("b")).toMatchObject({ ...OVERDUE, inSync: false });
    expect((await nodes.health("a")).peers).toMatchObject([{ healthy: false }]);
    await expectRecovery(nodes, "b");
    expect(await nodes.health("b")).toMatchObject({ inSync: true });
  });

  it("makes the primary refuse writes in sync mode without a fallback", async () => {
    const nodes = await startPair({ HA_SYNC_MODE: "sync" });
    await stall(nodes, "b");
    expect(await nodes.run(create(nodes, "a", "during"))).toBe("NO_STANDBY");
    await expectRecovery(nodes, "b");
  });
});
