import { describe, expect, it } from "vitest";
import { TestCluster, TICKS } from "../../../../../test/support/cores/ha-standby.ts";
import { type NodeId, type Position, toLogIndex, toTerm } from "../../../../base/index.ts";
import type { HaInput } from "../effects.ts";
import { DEFAULT_HA_LIMITS, DEFAULT_HA_TICKS, type HaOptions, type SyncMode } from "../options.ts";
import type { Rules } from "../rules.ts";
import type { HaState } from "../state.ts";
import { createHaCore } from "../step.ts";

const own = "a" as NodeId;
const NOTHING: Position = { index: toLogIndex(0), term: toTerm(0) };

/** A former primary without an arbiter, running alone for the given number of ticks. */
function alone(policy: HaOptions["policy"], syncMode: SyncMode, ticks: number) {
  const core = createHaCore({
    id: own,
    disk: "disk-a",
    peers: ["b" as NodeId],
    startsAsPrimary: true,
    arbiter: "peer",
    policy,
    syncMode,
    autoFailover: true,
    ticks: DEFAULT_HA_TICKS,
    limits: DEFAULT_HA_LIMITS,
  });
  const hard = { term: toTerm(2), votedFor: own, commit: toLogIndex(1), epoch: 2 };
  const last = { index: toLogIndex(1), term: toTerm(2) };
  const terms = [{ first: toLogIndex(1), term: toTerm(2) }];
  const queue: HaInput[] = [
    { kind: "recovered", hard, base: NOTHING, last, applied: NOTHING, terms },
  ];
  const notes: string[] = [];
  let state: HaState = core.initial;
  for (let passed = 0; passed < ticks;) {
    const next = queue.shift();
    if (next === undefined) passed += 1;
    const step = core.step(state, next ?? { kind: "tick" });
    core.assertInvariants(step.state);
    state = step.state;
    for (const effect of step.effects) {
      if (effect.kind === "persist") {
        queue.push({ kind: "persisted", seq: effect.seq, upTo: state.log.last });
      } else if (effect.kind === "apply") {
        queue.push({ kind: "applied", upTo: { index: effect.upTo, term: state.hard.term } });
      } else if (effect.kind === "note") notes.push(effect.event);
    }
  }
  return { state, notes };
}

const { failoverTicks, lostTicks } = DEFAULT_HA_TICKS;
const LONG = 3 * (failoverTicks + lostTicks);

describe("a primary whose standby never connects", () => {
  it("HA-11 starts its epoch alone under the availability policy, and logs it (FC-108)", () => {
    const { state, notes } = alone("availability", "semi_sync", LONG);
    expect(notes).toEqual(expect.arrayContaining(["became_primary", "degraded", "primary_ready"]));
    expect(state.lead).toMatchObject({ inSync: [] });
    expect(state.hard.commit).toBe(state.lead?.readyIndex);
  });

  it("HA-11 serves nothing in sync mode or under the consistency policy (FC-086, FC-104)", () => {
    for (const [policy, mode] of [
      ["availability", "sync"],
      ["consistency", "semi_sync"],
      ["consistency", "async"],
    ] as const) {
      const { notes } = alone(policy, mode, LONG);
      expect([policy, mode, notes.includes("primary_ready")]).toEqual([policy, mode, false]);
      expect(notes).not.toContain("degraded");
    }
  });
});

const outcomeOfRecords = (
  cluster: TestCluster,
  outcome: "failed" | "response lost" | "delayed" | "answered",
) => {
  cluster.arbiter.outcome = (_, { op }) => (op === "record" ? outcome : "answered");
};
const records = (cluster: TestCluster) =>
  cluster.arbiter.calls.flatMap(({ request }) => (request.op === "record" ? [request.inSync] : []));

describe("an in-sync set update with an unknown outcome", () => {
  it("HA-11 is retried, and includes a standby that has reconnected", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    outcomeOfRecords(cluster, "response lost");
    cluster.isolate("b");
    cluster.until(() => cluster.arbiter.inSync.length === 1, "the arbiter dropped b");
    cluster.cut.clear();
    cluster.tick(2 * TICKS.requestTicks);
    outcomeOfRecords(cluster, "answered");
    cluster.until(() => cluster.arbiter.inSync.length === 2, "b rejoins the in-sync set");
    cluster.until(() => cluster.stage("b") === "streaming", "b is reported in sync");
    cluster.crash("a");
    cluster.until(() => cluster.view("b").isLeader, "b takes over");
  });

  it("HA-11 is invalidated by a new epoch before a standby in it is removed", () => {
    const cluster = new TestCluster(["a", "b", "c"]).bootstrap();
    const { term } = cluster.state("a").hard;
    outcomeOfRecords(cluster, "delayed");
    cluster.isolate("b");
    cluster.until(() => cluster.state("a").lead?.unsettled.length === 1, "dropping b timed out");
    outcomeOfRecords(cluster, "answered");
    cluster.cut.clear();
    cluster.tick(2 * TICKS.heartbeatTicks);
    expect(cluster.arbiter.inSync).toHaveLength(3);
    cluster.isolate("c");
    cluster.until(() => !cluster.arbiter.inSync.includes(cluster.ids[2] as NodeId), "c is dropped");
    cluster.arbiter.deliverDelayed();
    expect(cluster.arbiter.inSync).not.toContain("c");
    expect(cluster.state("a").hard.term).toBeGreaterThan(term);
  });

  /**
   * The arbiter may already list only `c`, so a write that only `b` has is lost if `c` is promoted.
   */
  function countsStandbyBeingRemoved(rules: Partial<Rules>): boolean {
    const cluster = new TestCluster(["a", "b", "c"], {}, rules).bootstrap();
    outcomeOfRecords(cluster, "delayed");
    cluster.isolate("b");
    cluster.until(() => cluster.state("a").lead?.pending != null, "dropping b is in flight");
    cluster.cut.clear();
    cluster.tick(TICKS.heartbeatTicks);
    cluster.cut.add("a>c");
    cluster.propose("a", 1);
    cluster.deliver();
    const { last } = cluster.state("a").log;
    expect(cluster.view("a").standbys).toMatchObject([{ received: last }, { received: last - 1 }]);
    return cluster.responses("a").includes("answer 1");
  }

  it("HA-11 makes an acknowledgement from the removed standby insufficient in semi_sync mode (FC-102)", () => {
    expect(countsStandbyBeingRemoved({})).toBe(false);
    expect(countsStandbyBeingRemoved({ setsInForce: (known) => [known] })).toBe(true);
  });

  it("HA-11 does not stop a connected pair if the arbiter fails during the update", () => {
    const cluster = new TestCluster(["a", "b"]);
    cluster.boot("a");
    cluster.until(() => cluster.view("a").isLeader, "a leads alone");
    cluster.arbiter.outcome = (_, { op }) => (op === "record" ? "delayed" : "answered");
    cluster.boot("b");
    cluster.until(() => cluster.state("a").lead?.pending != null, "adding b is in flight");
    cluster.arbiter.outcome = () => "failed";
    cluster.propose("a", 1);
    cluster.deliver();
    expect(cluster.responses("a")).toEqual(["answer 1"]);
    cluster.tick(3 * TICKS.ttlTicks);
    cluster.propose("a", 2);
    cluster.deliver();
    expect(cluster.responses("a")).toEqual(["answer 2"]);
  });

  it("HA-11 is retried at most once per heartbeat, regardless of the write load", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    outcomeOfRecords(cluster, "failed");
    cluster.isolate("b");
    cluster.until(() => cluster.state("a").lead?.unsureSince != null, "dropping b failed");
    cluster.cut.clear();
    const before = records(cluster).length;
    for (let tick = 0; tick < 10; tick += 1) {
      cluster.propose("a", 2 * tick, 2 * tick + 1);
      cluster.tick();
    }
    expect(records(cluster).length - before).toBeLessThanOrEqual(10 / TICKS.heartbeatTicks);
  });
});

describe("a standby that responds but does not replicate", () => {
  it("HA-11 is removed after the same timeout as a lost one, and rejoins after its snapshot", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.crash("b");
    const b = cluster.boot("b", {}, { disk: "b-new" });
    b.completesEffects = false;
    cluster.input("a", { kind: "compacted", base: compactedTo(cluster) });
    cluster.until(() => cluster.effectsOf("b", "full_sync").length > 0, "b needs a snapshot");
    cluster.propose("a", 1);
    cluster.until(
      () => cluster.arbiter.inSync.length === 1,
      "b is removed from the in-sync set",
      2 * TICKS.lostTicks,
    );
    expect(cluster.responses("a")).toContain("answer 1");
    expect(cluster.view("a").standbys).toMatchObject([{ inContact: true, inSync: false }]);
    b.completesEffects = true;
    const [wanted] = cluster.effectsOf("b", "full_sync");
    if (wanted !== undefined) {
      cluster.input("b", { kind: "copy_failed", from: wanted.from, epoch: wanted.epoch });
    }
    cluster.until(() => cluster.arbiter.inSync.length === 2, "b is back");
  });
});

function compactedTo(cluster: TestCluster): Position {
  const { applied, hard } = cluster.state("a");
  return { index: applied, term: hard.term };
}
