import { describe, expect, it } from "vitest";
import type { ConfiguredNodes } from "../raft/configured-nodes.ts";
import { startPair, startRaft, suspend } from "./deployments.ts";

/** Suspends the hosts for `stallMs` after every `runMs`, as a saturated machine does. */
async function stallRepeatedly(
  nodes: ConfiguredNodes,
  hosts: readonly string[],
  { stallMs, runMs, totalMs }: Record<"stallMs" | "runMs" | "totalMs", number>,
): Promise<void> {
  for (let elapsedMs = 0; elapsedMs < totalMs; elapsedMs += stallMs + runMs) {
    await suspend(nodes, hosts, stallMs);
    await nodes.time.advance(runMs);
  }
}

describe("RA-49 nodes that stall repeatedly", () => {
  it.each([
    [{}, { stallMs: 300, runMs: 600, totalMs: 3_000 }],
    [{}, { stallMs: 300, runMs: 30, totalMs: 4_000 }],
    [{ RAFT_ELECTION_TIMEOUT: "3s" }, { stallMs: 1_000, runMs: 1_000, totalMs: 8_000 }],
  ])("replace a lost leader: %o %o", async (settings, stalls) => {
    const nodes = await startRaft({}, settings);
    nodes.powerOff("a");
    await stallRepeatedly(nodes, ["b", "c"], stalls);
    expect(["b", "c"].filter((host) => nodes.node(host).replicator.isLeader())).toHaveLength(1);
  });

  it.each([
    ["b", 1_600],
    ["abc", 1_600],
    ["a", 300],
  ])("keep a live leader: %s for %i ms", async (hosts, stallMs) => {
    const nodes = await startRaft();
    const { term } = await nodes.health("a");
    await stallRepeatedly(nodes, [...hosts], { stallMs, runMs: 30, totalMs: 6 * stallMs });
    expect(await nodes.health("a")).toMatchObject({ isLeader: true, term });
  });
});

describe("HA-47 a standby or witness that stalls repeatedly", () => {
  it.each([
    ["b", {}, 70],
    ["b", { HA_FAILOVER_TIMEOUT: "5s" }, 900],
    ["w", {}, 300],
    ["bw", { HA_FAILOVER_TIMEOUT: "5s" }, 300],
  ])("does not prevent a failover: %s %o", async (hosts, settings, runMs) => {
    const nodes = await startPair(settings);
    nodes.powerOff("a");
    await stallRepeatedly(nodes, [...hosts], { stallMs: 600, runMs, totalMs: 10_000 });
    expect(nodes.events).toContain("b primary_ready");
  });

  it("does not depose a live primary", async () => {
    const nodes = await startPair();
    const { term } = await nodes.health("a");
    await stallRepeatedly(nodes, ["b"], { stallMs: 2_000, runMs: 30, totalMs: 14_000 });
    expect(await nodes.health("a")).toMatchObject({ isLeader: true, term });
    expect(nodes.events).not.toContain("b primary_lost");
  });
});
