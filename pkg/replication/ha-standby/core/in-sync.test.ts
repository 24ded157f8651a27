import { describe, expect, it } from "vitest";
import { type NodeId, type Position, toLogIndex, toTerm } from "../../../base/index.js";
import type { HaInput } from "./effects.js";
import { DEFAULT_HA_LIMITS, DEFAULT_HA_TICKS, type HaOptions, type SyncMode } from "./options.js";
import type { Rules } from "./rules.js";
import type { HaState } from "./state.js";
import { createHaCore } from "./step.js";
import { Lab, TICKS } from "./testing.js";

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
  for (let passed = 0; passed < ticks; ) {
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

const outcomeOfRecords = (lab: Lab, fate: "failed" | "unheard" | "under way" | "answered") => {
  lab.arbiter.fate = (_, { op }) => (op === "record" ? fate : "answered");
};
const records = (lab: Lab) =>
  lab.arbiter.asked.flatMap(({ request }) => (request.op === "record" ? [request.inSync] : []));

describe("an in-sync set update with an unknown outcome", () => {
  it("HA-11 is retried, and includes a standby that has reconnected", () => {
    const lab = new Lab(["a", "b"]).found();
    outcomeOfRecords(lab, "unheard");
    lab.isolate("b");
    lab.until(() => lab.arbiter.inSync.length === 1, "the arbiter dropped b");
    lab.cut.clear();
    lab.tick(2 * TICKS.requestTicks);
    outcomeOfRecords(lab, "answered");
    lab.until(() => lab.arbiter.inSync.length === 2, "b is named again");
    lab.until(() => lab.stage("b") === "streaming", "b is told");
    lab.crash("a");
    lab.until(() => lab.view("b").isLeader, "b takes over");
  });

  it("HA-11 is invalidated by a new epoch before a standby in it is removed", () => {
    const lab = new Lab(["a", "b", "c"]).found();
    const { term } = lab.state("a").hard;
    outcomeOfRecords(lab, "under way");
    lab.isolate("b");
    lab.until(() => lab.state("a").lead?.unsettled.length === 1, "dropping b was given up");
    outcomeOfRecords(lab, "answered");
    lab.cut.clear();
    lab.tick(2 * TICKS.heartbeatTicks);
    expect(lab.arbiter.inSync).toHaveLength(3);
    lab.isolate("c");
    lab.until(() => !lab.arbiter.inSync.includes(lab.ids[2] as NodeId), "c is dropped");
    lab.arbiter.arrive();
    expect(lab.arbiter.inSync).not.toContain("c");
    expect(lab.state("a").hard.term).toBeGreaterThan(term);
  });

  /**
   * The arbiter may already list only `c`, so a write that only `b` has is lost if `c` is promoted.
   */
  function countsWhoIsBeingDropped(rules: Partial<Rules>): boolean {
    const lab = new Lab(["a", "b", "c"], {}, rules).found();
    outcomeOfRecords(lab, "under way");
    lab.isolate("b");
    lab.until(() => lab.state("a").lead?.pending != null, "dropping b is under way");
    lab.cut.clear();
    lab.tick(TICKS.heartbeatTicks);
    lab.cut.add("a>c");
    lab.propose("a", 1);
    lab.deliver();
    const { last } = lab.state("a").log;
    expect(lab.view("a").standbys).toMatchObject([{ received: last }, { received: last - 1 }]);
    return lab.answers("a").includes("answer 1");
  }

  it("HA-11 makes an acknowledgement from the removed standby insufficient in semi_sync mode (FC-102)", () => {
    expect(countsWhoIsBeingDropped({})).toBe(false);
    expect(countsWhoIsBeingDropped({ setsInForce: (known) => [known] })).toBe(true);
  });

  it("HA-11 does not stop a connected pair if the arbiter fails during the update", () => {
    const lab = new Lab(["a", "b"]);
    lab.boot("a");
    lab.until(() => lab.view("a").isLeader, "a leads alone");
    lab.arbiter.fate = (_, { op }) => (op === "record" ? "under way" : "answered");
    lab.boot("b");
    lab.until(() => lab.state("a").lead?.pending != null, "adding b is under way");
    lab.arbiter.fate = () => "failed";
    lab.propose("a", 1);
    lab.deliver();
    expect(lab.answers("a")).toEqual(["answer 1"]);
    lab.tick(3 * TICKS.ttlTicks);
    lab.propose("a", 2);
    lab.deliver();
    expect(lab.answers("a")).toEqual(["answer 2"]);
  });

  it("HA-11 is retried at most once per heartbeat, regardless of the write load", () => {
    const lab = new Lab(["a", "b"]).found();
    outcomeOfRecords(lab, "failed");
    lab.isolate("b");
    lab.until(() => lab.state("a").lead?.unsureSince != null, "dropping b failed");
    lab.cut.clear();
    const before = records(lab).length;
    for (let tick = 0; tick < 10; tick += 1) {
      lab.propose("a", 2 * tick, 2 * tick + 1);
      lab.tick();
    }
    expect(records(lab).length - before).toBeLessThanOrEqual(10 / TICKS.heartbeatTicks);
  });
});

describe("a standby that responds but does not replicate", () => {
  it("HA-11 is removed after the same timeout as a lost one, and rejoins after its snapshot", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.crash("b");
    const b = lab.boot("b", {}, { disk: "b-new" });
    b.works = false;
    lab.input("a", { kind: "compacted", base: compactedTo(lab) });
    lab.until(() => lab.asked("b", "full_sync").length > 0, "b needs a copy");
    lab.propose("a", 1);
    lab.until(() => lab.arbiter.inSync.length === 1, "b is taken out", 2 * TICKS.lostTicks);
    expect(lab.answers("a")).toContain("answer 1");
    expect(lab.view("a").standbys).toMatchObject([{ inContact: true, inSync: false }]);
    b.works = true;
    const [wanted] = lab.asked("b", "full_sync");
    if (wanted !== undefined) {
      lab.input("b", { kind: "copy_failed", from: wanted.from, epoch: wanted.epoch });
    }
    lab.until(() => lab.arbiter.inSync.length === 2, "b is back");
  });
});

function compactedTo(lab: Lab): Position {
  const { applied, hard } = lab.state("a");
  return { index: applied, term: hard.term };
}
