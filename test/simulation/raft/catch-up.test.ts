import { describe, expect, it } from "vitest";
import { runChecks } from "../../../pkg/admin/monitoring/health-checks.ts";
import type { Health, ReplicatorClient } from "../../../pkg/replication/index.ts";
import type { Machine } from "./machine.ts";
import { Script, stateOf } from "./script.ts";

const WHOLE_LOG = { trailingEntries: 10_000, compactionThresholdEntries: 10_000 };
const ENTRIES = 200;

const clientOf = (machine: Machine) => machine.process?.client as ReplicatorClient;

async function load(script: Script, leader: Machine, count = ENTRIES): Promise<void> {
  const writes = Array.from({ length: count }, (_, at) => script.write(leader, `k${at}`, 200));
  await script.ended(Promise.all(writes));
}

/** Returns the results of `/health` and `/readyz`. */
async function probe(script: Script, machine: Machine): Promise<Health & { ready: boolean }> {
  const health = await script.ended(clientOf(machine).health());
  const checks = await script.ended(
    runChecks(["log", "leader"], {
      replicator: { health: async () => health },
      storage: { getWALPosition: () => null },
      timers: script.time,
      limits: { checkTimeoutMs: 1_000 },
    }),
  );
  return { ...health, ready: checks.every(({ ok }) => ok) };
}

async function restart(script: Script, machine: Machine): Promise<void> {
  machine.boot();
  await script.until("it has started", () => machine.process?.started === true);
}

describe("a follower that catches up", () => {
  it.each([
    ["emptied", "the log", WHOLE_LOG],
    ["emptied", "a snapshot", { segmentBytesMax: 2_048 }],
    ["restarted", "the log", WHOLE_LOG],
    ["partitioned", "the log", WHOLE_LOG],
    ["partitioned with its connection open", "the log", WHOLE_LOG],
  ])("RB-15 %s, from %s: is not ready before it has the leader's commit", async (how, _, swarm) => {
    const script = new Script(swarm);
    const { leader, followers } = await script.start();
    const follower = followers[0] as Machine;
    const isPartitioned = how.startsWith("partitioned");
    const hasOldHeartbeats = how.endsWith("open");
    if (isPartitioned) script.cutOff(follower);
    else follower.end("kill");
    await load(script, leader);
    await script.elections(4);
    const committed = stateOf(leader)?.hard.commit as number;
    if (how === "emptied") follower.wipe();
    if (!hasOldHeartbeats) script.network.reset(leader.id, follower.id);
    script.heal();
    follower.disk.syncDelayMs = 20;
    if (!isPartitioned) await restart(script, follower);
    let behind = 0;
    for (let ms = 0; ; ms += 2) {
      expect(ms).toBeLessThan(20_000);
      const seen = await probe(script, follower);
      if (seen.appliedIndex >= committed && seen.ready && seen.healthy) break;
      if (seen.appliedIndex < committed && seen.leaderId !== null) {
        behind += 1;
        expect(seen).toMatchObject({ ready: false, healthy: false });
        // Lag is measured against the last heartbeat received.
        if (!hasOldHeartbeats)
          expect(seen.lagEntries).toBeGreaterThanOrEqual(committed - seen.appliedIndex);
      }
      await script.time.advance(2);
    }
    expect(behind).toBeGreaterThan(0);
  });

  it("RB-15 stays ready under load, but not while its disk is stalled", async () => {
    const script = new Script(WHOLE_LOG);
    const { leader, followers } = await script.start();
    const follower = followers[0] as Machine;
    await script.elections(1);
    for (let round = 0; round < 20; round += 1) {
      await load(script, leader, 10);
      expect(await probe(script, follower)).toMatchObject({ ready: true, healthy: true });
    }
    follower.disk.syncDelayMs = 9_000;
    await load(script, leader, 50);
    await script.time.advance(6_000);
    const stalled = await probe(script, follower);
    expect(stalled).toMatchObject({ ready: false, reason: expect.stringContaining("stalled") });
    expect(stalled.lagEntries).toBeGreaterThanOrEqual(50);
    expect(stalled.lagMs).toBeGreaterThan(5_000);
    const read = clientOf(follower).read("ONE", { maxLagEntries: 10 });
    await expect(script.ended(read)).rejects.toMatchObject({ code: "LAGGING" });
    follower.disk.syncDelayMs = 1;
    await script.until("it has caught up", () => script.hasConverged(), 100);
    await script.elections(1);
    expect(await probe(script, follower)).toMatchObject({ ready: true, lagEntries: 0 });
  });

  it("the leader reports each member's lag in bytes", async () => {
    const script = new Script(WHOLE_LOG);
    const { leader, followers } = await script.start();
    const [away, present] = followers as [Machine, Machine];
    script.cutOff(away);
    const before = await probe(script, leader);
    await load(script, leader);
    await script.elections(1);
    const { peers, logBytes } = await probe(script, leader);
    const lagOf = ({ id }: Machine) => peers.find((peer) => peer.id === id)?.lagBytes as number;
    expect(lagOf(present)).toBe(0);
    expect(lagOf(away) / (logBytes - before.logBytes)).toBeCloseTo(1, 1);
  });
});

describe("replay of the log", () => {
  it("VF-17 an emptied follower does not wait for the snapshot of an old repair", async () => {
    const { script, emptied, target } = await replayAfterReseed("target");
    await script.until("it has caught up", () => script.hasConverged(), 5);
    expect(eventsOf(script, emptied)).not.toContain("replica_not_repaired");
    expect(await script.ended(clientOf(target).read("QUORUM"))).toBeDefined();
  });

  it("VF-17 an emptied follower does not send the snapshot of an old repair again", async () => {
    const { script, emptied } = await replayAfterReseed("source");
    await script.until("it has caught up", () => script.hasConverged(), 5);
    await script.elections(5);
    expect(eventsOf(script, emptied).filter((event) => /snapshot|copy/.test(event))).toEqual([]);
  });

  it("RB-11 an emptied follower does not announce former memberships", async () => {
    const script = new Script({ ...WHOLE_LOG, inflightMessagesMax: 1 });
    const { leader, followers } = await script.start();
    const [emptied, other] = followers as [Machine, Machine];
    const admin = (action: string, args: Record<string, string>) =>
      script.ended(clientOf(leader).order(action, args, { timeoutMs: 60_000 }));
    const writeLarge = () => script.ended(script.write(leader, "large", 700_000));
    await writeLarge().then(writeLarge);
    await admin("remove member", { node_id: other.id });
    await writeLarge().then(writeLarge);
    await admin("add member", { node_id: other.id, address: other.address });
    await script.elections(10);
    emptied.end("kill");
    emptied.wipe();
    emptied.boot();
    const announced: string[][] = [];
    clientOf(emptied).onEvent((event) => {
      if (event.kind === "members") announced.push([...event.voters, ...event.learners]);
    });
    await script.elections(10);
    expect(script.hasConverged()).toBe(true);
    expect(announced.filter((members) => !members.includes(other.id))).toEqual([]);
  });
});

const eventsOf = (script: Script, { id }: Machine) =>
  script.lines.filter(({ node }) => node === id).map(({ event }) => event);

/** Reseeds one follower from the other, then restarts one of the two with an empty disk. */
async function replayAfterReseed(who: "target" | "source") {
  const script = new Script(WHOLE_LOG);
  const { leader, followers } = await script.start();
  const [target, source] = followers as [Machine, Machine];
  await load(script, leader, 20);
  const args = { node_id: target.id };
  await script.ended(clientOf(leader).order("reseed", args, { timeoutMs: 60_000 }));
  expect(eventsOf(script, target)).toContain("replica_repaired");
  expect(eventsOf(script, source).join()).toMatch(/snapshot|copy/);
  await load(script, leader, 20);
  const emptied = who === "target" ? target : source;
  emptied.end("kill");
  emptied.wipe();
  script.lines.length = 0;
  await restart(script, emptied);
  return { script, emptied, target };
}
