import { describe, expect, it } from "vitest";
import { ConfiguredNodes } from "../raft/configured-nodes.ts";
import { create, startPair, startRaft } from "./deployments.ts";

/** Kills the leader just after a write. Returns how long the next write takes, in virtual time. */
async function pauseAfterKill(nodes: ConfiguredNodes, leader = "a", through = "b") {
  await nodes.write("before");
  await nodes.time.advance(60);
  nodes.kill(leader);
  const startMs = nodes.time.monotonicMs();
  expect(await nodes.run(create(nodes, through, "after"))).toBe("ok");
  return nodes.time.monotonicMs() - startMs;
}

describe("RA-48 a leader whose process has ended", () => {
  it.each(["abc", "abcde"])("is replaced among %s after its lease, in one term", async (names) => {
    const hosts = [...names];
    for (let seed = 1; seed <= 3; seed += 1) {
      const nodes = new ConfiguredNodes(seed);
      const peers = hosts.map((host) => `${host}:${host}:7688`).join();
      await nodes.start(hosts, { RAFT_BOOTSTRAP: "once", RAFT_PEERS: peers });
      const leader = await nodes.leader();
      await nodes.time.advance(1_000 + 17 * seed);
      const other = leader === "a" ? "b" : "a";
      const { term } = await nodes.health(other);
      const pauseMs = await pauseAfterKill(nodes, leader, other);
      expect(pauseMs).toBeGreaterThan(250);
      expect(pauseMs).toBeLessThan(550);
      expect(await nodes.health(other)).toMatchObject({ term: term + 1 });
    }
  });

  it.each([
    [{ RAFT_LEADER_LEASE_TIMEOUT: "700ms" }, 700, 1_000],
    [{ RAFT_ELECTION_TIMEOUT: "2s" }, 1_900, 3_200],
    [{ RAFT_ELECTION_TIMEOUT: "2s", RAFT_EARLY_ELECTION: "true" }, 250, 650],
    [{ RAFT_EARLY_ELECTION: "false" }, 900, 1_700],
  ])("is replaced as %o says", async (settings, minMs, maxMs) => {
    const pauseMs = await pauseAfterKill(await startRaft({}, settings));
    expect(pauseMs).toBeGreaterThan(minMs);
    expect(pauseMs).toBeLessThan(maxMs);
  });
});

describe("HA-20 a primary whose process has ended", () => {
  it.each([
    [{}, 1_100, 1_450],
    [{ HA_LEASE_TTL: "4s", RAFT_COMMIT_TIMEOUT: "8s" }, 3_900, 4_300],
    [{ HA_HEARTBEAT_MS: "1000" }, 2_900, 3_300],
  ])("is replaced when the lease of %o ends", async (settings, minMs, maxMs) => {
    const pauseMs = await pauseAfterKill(await startPair(settings));
    expect(pauseMs).toBeGreaterThan(minMs);
    expect(pauseMs).toBeLessThan(maxMs);
  });
});

describe("HA-4 a primary whose event loop was paused for 2 s", () => {
  it.each([{}, { HA_ARBITER: "peer" }])("keeps its role and its requests: %o", async (settings) => {
    const nodes = await startPair(settings);
    const { term } = await nodes.health("a");
    const { clock } = nodes.machine("a").system!;
    clock.pause();
    await nodes.time.advance(2_000);
    clock.resume();
    const requests = [nodes.node("a").replicator.read("LEADER"), create(nodes, "a", "k")];
    expect(await nodes.run(Promise.all(requests))).toMatchObject([{ term }, "ok"]);
  });
});
