/** Breaks what only a later event needs, reads the verdict, and then lets the event happen. */

import { expect, it } from "vitest";
import { SimWitness } from "../../../pkg/simulation/sim-witness.ts";
import type { ConfiguredNodes } from "../raft/configured-nodes.ts";
import {
  create,
  pairSettings,
  startPair,
  startRaft,
  startReplicatedRegion,
} from "./deployments.ts";

/** One interval and one retry. */
const DETECTION_MS = 67_000;

/** The problems of healthy nodes, as `host code subject`. */
async function problems(nodes: ConfiguredNodes, hosts: string): Promise<string[]> {
  const lines = [];
  for (const host of hosts) {
    const { healthy, problems = [] } = await nodes.health(host);
    expect(healthy).toBe(true);
    lines.push(...problems.map(({ code, subject = "" }) => `${host} ${code} ${subject}`.trim()));
  }
  return lines;
}

async function writeAfterLossOfA(nodes: ConfiguredNodes): Promise<string> {
  nodes.kill("a");
  await nodes.time.advance(12_000);
  return nodes.run(create(nodes, "b", "k"));
}

it("DR-50 a working pair logs nothing while it rehearses, and then fails over", async () => {
  const nodes = await startPair();
  expect(nodes.events.filter((line) => line.endsWith("primary_back"))).toEqual(["b primary_back"]);
  nodes.events.length = 0;
  await nodes.time.advance(DETECTION_MS);
  expect(await problems(nodes, "ab")).toEqual([]);
  expect(nodes.events.filter((line) => line !== "a replicas_compared")).toEqual([]);
  expect(await writeAfterLossOfA(nodes)).toBe("ok");
});

it("DR-50 followers that cannot reach each other report it before the election fails", async () => {
  const nodes = await startRaft();
  nodes.network.setLink("b", "c", { refuse: true });
  nodes.network.setLink("c", "b", { refuse: true });
  nodes.network.reset("b", "c");
  await nodes.time.advance(DETECTION_MS);
  expect(await problems(nodes, "abc")).toEqual(["b handshake_failed c", "c handshake_failed b"]);
  expect(await writeAfterLossOfA(nodes)).not.toBe("ok");
});

it("DR-50 a firewall that keeps open connections is reported until it is corrected", async () => {
  const nodes = await startPair();
  const block = (refuse: boolean) => {
    for (const peer of "aw") nodes.network.setLink("b", peer, { refuse });
  };
  block(true);
  await nodes.time.advance(DETECTION_MS);
  expect(await problems(nodes, "ab")).toEqual(["b handshake_failed a", "b arbiter_unusable"]);
  expect((await nodes.health("b")).faultTolerance?.now).toContain("no loss");
  expect(await nodes.run(create(nodes, "b", "k"))).toBe("ok");
  block(false);
  await nodes.time.advance(6_000);
  expect(await problems(nodes, "ab")).toEqual([]);
});

it("DR-50 a firewall that stays in place fails the failover after a restart", async () => {
  const nodes = await startPair();
  nodes.network.setLink("b", "w", { refuse: true });
  await nodes.time.advance(DETECTION_MS);
  expect(await problems(nodes, "ab")).toEqual(["b arbiter_unusable"]);
  await nodes.start(["b"], pairSettings({ HA_ROLE: "standby" }));
  await nodes.time.advance(6_000);
  expect(await writeAfterLossOfA(nodes)).not.toBe("ok");
});

it.each([
  ["sync_mode", {}, { HA_SYNC_MODE: "sync" }],
  [
    "sync_fallback",
    { HA_SYNC_MODE: "sync", HA_SYNC_FALLBACK: "async:2s" },
    { HA_SYNC_MODE: "sync" },
  ],
  ["arbiter", {}, { HA_ARBITER: "peer" }],
  [
    "partition_policy",
    { HA_ARBITER: "peer", HA_PARTITION_POLICY: "availability" },
    { HA_ARBITER: "peer" },
  ],
])("a standby with another %s reports it before the failover fails", async (name, ofPair, own) => {
  const nodes = await startPair(ofPair);
  await nodes.start(["b"], pairSettings({ ...own, HA_ROLE: "standby" }));
  await nodes.time.advance(12_000);
  expect((await nodes.health("b")).problems).toContainEqual(
    expect.objectContaining({ code: "settings_differ", cause: expect.stringContaining(name) }),
  );
  expect(await writeAfterLossOfA(nodes)).not.toBe("ok");
});

it("a stopped member is reported only by the leader, which logs its failed health check", async () => {
  const nodes = await startRaft();
  nodes.kill("c");
  await nodes.time.advance(DETECTION_MS);
  expect(await problems(nodes, "ab")).toEqual(["a member_down c"]);
  expect(nodes.events.filter((line) => /health_check/.test(line))).toEqual([
    "a health_check_failed",
  ]);
});

it("DR-50 a witness with a full disk is reported before the failover fails", async () => {
  const nodes = await startPair();
  nodes.witness.disk.capacityBytes = 1;
  // As `doctor` does.
  await nodes.run(nodes.node("a").replicator.order("accounts", {}));
  expect(await problems(nodes, "ab")).toEqual(["a arbiter_unusable", "b arbiter_unusable"]);
  expect(await writeAfterLossOfA(nodes)).not.toBe("ok");
  expect((await nodes.health("b")).reason).toContain("the disk of the witness is full");
});

it("DR-50 a working witness is tested every two minutes, and a failing one every 5 s", async () => {
  const nodes = await startPair();
  const { disk } = nodes.witness;
  const { capacityBytes } = disk;
  await nodes.time.advance(DETECTION_MS);
  disk.capacityBytes = 1;
  await nodes.time.advance(60_000);
  expect(await problems(nodes, "ab")).toEqual([]);
  await nodes.time.advance(60_000);
  expect(await problems(nodes, "ab")).toEqual(["a arbiter_unusable", "b arbiter_unusable"]);
  disk.capacityBytes = capacityBytes;
  await nodes.time.advance(6_000);
  expect(await problems(nodes, "ab")).toEqual([]);
});

it("a standby with another witness than its primary reports it", async () => {
  const nodes = await startPair();
  const settings = pairSettings({ HA_ROLE: "standby", HA_ARBITER_ADDR: "x:7688" });
  await nodes.run(new SimWitness("x", nodes).start(Buffer.from(settings.SECRET)));
  await nodes.start(["b"], settings);
  await nodes.time.advance(DETECTION_MS);
  expect(await problems(nodes, "b")).toEqual(["b arbiter_unusable"]);
});

it("DR-50 a follower reports a region that it could not reach as the leader", async () => {
  const nodes = await startReplicatedRegion();
  nodes.network.setLink("b", "e", { refuse: true });
  await nodes.time.advance(DETECTION_MS);
  expect(await problems(nodes, "abce")).toEqual(["b handshake_failed eu"]);
});
