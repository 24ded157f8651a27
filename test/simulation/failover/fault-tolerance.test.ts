import { describe, expect, it } from "vitest";
import type { RaftReplicator } from "../../../pkg/replication/client/index.ts";
import { ConfiguredNodes, type Settings } from "../raft/configured-nodes.ts";
import { create, startPair, startRaft, startStandalone } from "./deployments.ts";

const ARBITERS: readonly Settings[] = [
  {},
  { HA_ARBITER: "peer" },
  { HA_ARBITER: "peer", HA_PARTITION_POLICY: "availability" },
];
const VARIANTS: readonly Settings[] = [
  {},
  { HA_SYNC_MODE: "async" },
  { HA_SYNC_MODE: "sync" },
  { HA_SYNC_MODE: "sync", HA_SYNC_FALLBACK: "async:2s" },
  { HA_AUTO_FAILOVER: "false" },
];
const PAIRS = ARBITERS.flatMap((arbiter) => VARIANTS.map((rest) => ({ ...arbiter, ...rest })));

describe("DR-21 the reported fault tolerance", () => {
  it.each(PAIRS)("is what the pair survives: %o", async (settings) => {
    for (const [lost, left, role] of [
      ["a", "b", "the primary"],
      ["b", "a", "a standby"],
    ] as const) {
      const nodes = await startPair(settings);
      const { faultTolerance } = await nodes.health(left);
      nodes.kill(lost);
      await nodes.time.advance(12_000);
      const hasSurvived = (await nodes.run(create(nodes, left, "k"))) === "ok";
      expect(faultTolerance?.survives.includes(role), role).toBe(hasSurvived);
      if (!hasSurvived) expect(faultTolerance?.remedy).toMatch(/cluster\.ha\./);
    }
  });

  it("warns once of a pair that cannot fail over, which stays healthy", async () => {
    const nodes = await startPair({ HA_ARBITER: "peer", HA_AUTO_FAILOVER: "true" });
    expect(nodes.events.filter((line) => line === "a fault_tolerance_limited")).toHaveLength(1);
    expect(await nodes.health("a")).toMatchObject({
      healthy: true,
      faultTolerance: { remedy: expect.stringContaining("cluster.ha.arbiter") },
    });
  });

  it("names the settings that an empty Raft node lacks, until it is added", async () => {
    const nodes = await startRaft();
    const survives = async (host: string) => (await nodes.health(host)).faultTolerance?.survives;
    expect(await survives("b")).toBe("the loss of 1 of 3 voters");
    expect(nodes.events.join()).not.toContain("fault_tolerance_limited");
    for (const host of ["d", "e"]) {
      await nodes.start([host], {});
      expect(nodes.events).toContain(`${host} fault_tolerance_limited`);
      expect((await nodes.health(host)).faultTolerance?.remedy).toMatch(
        /raft.bootstrap.*raft.join/,
      );
      await nodes.run(
        (nodes.node("a").replicator as RaftReplicator).addVoter(host, `${host}:7688`),
      );
      await nodes.time.advance(3_000);
    }
    expect((await nodes.health("e")).faultTolerance).toEqual({
      survives: "the loss of 2 of 5 voters",
    });
  });

  it("does not warn of a single node", async () => {
    const voter = new ConfiguredNodes();
    await voter.start(["a"], { RAFT_BOOTSTRAP: "once" });
    await voter.leader();
    for (const nodes of [voter, await startStandalone()]) {
      expect((await nodes.health("a")).faultTolerance?.survives).toMatch(/^no loss of a node/);
      expect(nodes.events).not.toContain("a fault_tolerance_limited");
    }
  });
});
