import { describe, expect, it } from "vitest";
import { BACKUP_LIMITS } from "../../limits.ts";
import { HANDOVER_RULES } from "./rules.ts";
import {
  type Claim,
  EMPTY_NODE,
  type OwnershipInput,
  type OwnershipState,
  type Phase,
  type Survey,
  startingState,
  type TimelineRecord,
  type Transition,
} from "./state.ts";
import { stepOwnership } from "./step.ts";

const { silenceMs, reprobeMs } = BACKUP_LIMITS;
const HOLD_MS = 60_000;

type Flag = "own" | "activated" | "unfenceable" | "requested" | "released";

/** @param id - a sequence number and a suffix, such as `2a` */
function timeline(id: string, ...flags: Flag[]): TimelineRecord {
  return {
    id,
    sequence: Number.parseInt(id, 10),
    isOwn: flags.includes("own"),
    isActivated: flags.includes("activated"),
    isFenceable: !flags.includes("unfenceable"),
    isRequested: flags.includes("requested"),
    isReleased: flags.includes("released"),
  };
}

function surveyed(timelines: TimelineRecord[], atMs = 0, changes: Partial<Survey> = {}) {
  const records = { end: { index: 5, timeMs: 0 }, writer: "", isProbed: true, holdMs: HOLD_MS };
  const survey = { beganMs: atMs, endedMs: atMs, timelines, ...records, ...changes };
  return { kind: "surveyed", survey, isNeeded: false } as const;
}

function run(state: OwnershipState, ...inputs: OwnershipInput[]): Transition {
  return inputs.reduce(stepOwnership, { ...state, effects: [] });
}

/** The phase after the inputs, followed by the effects of the last one. */
function outcome(state: OwnershipState, ...inputs: OwnershipInput[]): string[] {
  const { phase, effects } = run(state, ...inputs);
  return [
    phase.name,
    ...effects.map((one) => (one.kind === "log" ? `log ${one.event}` : one.kind)),
  ];
}

const CLAIM: Claim = { timeline: "1a", index: 5, granted: "1a" };
const successor = (phase: Phase): OwnershipState => ({ phase, claim: CLAIM });
const owner = (phase: Phase): OwnershipState => ({ phase, claim: undefined });

const WAITING: Phase = { name: "waiting", isStarting: false };
const RESERVED: Phase = { name: "reserved", timeline: "2a", base: CLAIM };
const ACTIVATING: Phase = { name: "activating", timeline: "2a", base: CLAIM };
const OWNER: Phase = { name: "owner", timeline: "2a" };
const RELEASING: Phase = { name: "releasing", timeline: "2a", untilMs: HOLD_MS };
const REQUESTED = timeline("1a", "activated", "requested");
const RELEASED = timeline("1a", "activated", "requested", "released");
const REOPENED = ["claiming", "removeClaim"];

describe("BK-23 a requesting node", () => {
  const probed = (): Transition => run(EMPTY_NODE, surveyed([REQUESTED]), surveyed([REQUESTED]));

  it("claims the backup of a silent owner, with a warning", () => {
    expect(outcome(probed(), surveyed([REQUESTED], silenceMs - 1))).toEqual(["requesting"]);
    expect(outcome(probed(), surveyed([REQUESTED], silenceMs))).toEqual(["claiming", "log silent"]);
  });

  it("does not count an outage of the store as the owner's silence", () => {
    expect(outcome(probed(), { kind: "failed" }, surveyed([REQUESTED], silenceMs))).toEqual([
      "requesting",
      "probe",
    ]);
  });

  it("probes a running owner again, at an interval", () => {
    const answered = { isProbed: false, writer: "1a/2" };
    expect(outcome(probed(), surveyed([REQUESTED], reprobeMs - 1, answered))).toEqual([
      "requesting",
    ]);
    expect(outcome(probed(), surveyed([REQUESTED], reprobeMs, answered))).toEqual([
      "requesting",
      "probe",
    ]);
    expect(outcome(probed(), surveyed([RELEASED], reprobeMs, answered))).toEqual(["claiming"]);
  });

  it("sends a request to a holder that appears later", () => {
    expect(outcome(probed(), surveyed([RELEASED, timeline("2b")]))).toEqual([
      "requesting",
      "probe",
      "request",
      "log awaited",
    ]);
  });

  it("waits for the owner although a later reservation was released", () => {
    const later = timeline("2b", "requested", "released");
    expect(outcome(probed(), surveyed([REQUESTED, later]))).toEqual(["requesting"]);
  });

  it("claims an empty backup at once", () => {
    expect(run(EMPTY_NODE, surveyed([]))).toEqual({
      phase: { name: "claiming", after: "" },
      effects: [],
    });
  });

  it("repeats its request after a start without a grant, and records the grant", () => {
    const state = startingState({ ...CLAIM, granted: undefined });
    expect(state.phase.name).toBe("requesting");
    expect(run(state, surveyed([RELEASED]), surveyed([RELEASED])).claim).toEqual(CLAIM);
  });

  it("still needs a grant if the timeline that replaced it disappears", () => {
    const state = startingState({ ...CLAIM, granted: undefined });
    const replaced = surveyed([REQUESTED, timeline("2b", "activated")]);
    expect(outcome(state, replaced, surveyed([REQUESTED]))).toEqual(["requesting", "probe"]);
  });
});

describe("BK-24 a waiting node", () => {
  const fenced = [timeline("2b", "released"), timeline("2c", "released")];

  it.each([
    ["a restore", [], HOLD_MS],
    ["a successor that sends no heartbeats", [timeline("2b", "unfenceable")], HOLD_MS],
    ["a silent reservation", [timeline("2b")], silenceMs],
    ["successors that have fenced each other", fenced, silenceMs],
  ])("waits for %s", (_, later, waitMs) => {
    const at = (ms: number) => surveyed([RELEASED, ...later], ms);
    expect(outcome(successor(WAITING), at(0), at(waitMs - 1))).toEqual(["waiting"]);
    expect(outcome(successor(WAITING), at(0), at(waitMs))).toEqual(["claiming", "log resuming"]);
  });

  it.each([
    ["its own reservation", [timeline("2a", "own")]],
    ["a released reservation", [timeline("2b", "released")]],
    ["successors that have fenced it too", [timeline("2a", "own"), ...fenced]],
  ])("does not wait for %s", (_, later) => {
    expect(outcome(successor(WAITING), surveyed([RELEASED, ...later]))).toEqual(["claiming"]);
  });

  it("does not wait again at its start for an owner that was silent", () => {
    expect(outcome(startingState(CLAIM), surveyed([REQUESTED]))).toEqual(["claiming"]);
  });

  it("does not count an outage of the store as a successor's silence", () => {
    const failed = run(successor(WAITING), surveyed([RELEASED]), { kind: "failed" });
    expect(outcome(failed, surveyed([RELEASED], HOLD_MS))).toEqual(["waiting"]);
  });

  it("waits again only if a reservation appears before its own", () => {
    const state = successor({ name: "claiming", after: "1a" });
    expect(outcome(state, surveyed([RELEASED]))).toEqual(["claiming"]);
    expect(outcome(state, surveyed([RELEASED, timeline("2b")]))).toEqual(["waiting"]);
  });

  it("logs its replacement once", () => {
    const input = surveyed([RELEASED, timeline("2b", "activated")]);
    expect(outcome(successor(WAITING), input)).toEqual(["replaced", "log replaced"]);
    expect(outcome(successor(WAITING), input, input)).toEqual(["replaced"]);
  });
});

describe("BK-22 a reservation", () => {
  const own = timeline("2a", "own");

  it.each([
    ["is missing", [RELEASED]],
    ["is fenced", [RELEASED, own, timeline("2b")]],
  ])("ends if it %s", (_, timelines) => {
    expect(outcome(successor(ACTIVATING), surveyed(timelines))).toEqual(["waiting", "release"]);
    expect(outcome(owner(ACTIVATING), surveyed(timelines))).toEqual(REOPENED);
  });

  it("of a restarted owner is activated at once, unless the backup has advanced", () => {
    const advanced = { end: { index: 6, timeMs: 0 } };
    expect(outcome(owner(RESERVED), surveyed([RELEASED, own]))).toEqual(["activating"]);
    expect(outcome(owner(RESERVED), surveyed([RELEASED, own], 0, advanced))).toEqual(REOPENED);
  });

  it("of a successor is activated only when it is needed", () => {
    const input = surveyed([RELEASED, own]);
    expect(outcome(successor(RESERVED), input)).toEqual(["reserved"]);
    expect(outcome(successor(RESERVED), { ...input, isNeeded: true })).toEqual(["activating"]);
  });

  it("is handed over on request, before and after its activation", () => {
    const input = surveyed([RELEASED, timeline("2a", "own", "requested")]);
    expect(outcome(successor(RESERVED), input)).toEqual(["waiting", "release", "log handover"]);
    expect(outcome(successor(ACTIVATING), input)).toEqual([
      "releasing",
      "removeClaim",
      "log handover",
    ]);
  });

  it("that is abandoned does not turn a successor into an owner", () => {
    expect(outcome(successor(RESERVED), { kind: "abandoned" })).toEqual(["waiting"]);
    expect(outcome(owner(RESERVED), { kind: "abandoned" })).toEqual(REOPENED);
  });
});

describe("an owner", () => {
  it("saves a claim when it releases its timeline to a successor, but not when it stops", () => {
    expect(outcome(owner(OWNER), { kind: "completed" })).toEqual(["owner", "release"]);
    expect(outcome(owner(RELEASING), { kind: "completed" })).toEqual([
      "waiting",
      "saveClaim",
      "release",
    ]);
  });

  it("gives up a release that it cannot complete in time", () => {
    expect(outcome(owner(RELEASING), { kind: "tick", nowMs: HOLD_MS - 1 })).toEqual(["releasing"]);
    expect(outcome(owner(RELEASING), { kind: "tick", nowMs: HOLD_MS })).toEqual(REOPENED);
  });

  it("claims again after the backup has refused it", () => {
    expect(outcome(owner(OWNER), { kind: "refused" })).toEqual(["claiming"]);
  });
});

it.each<[string, OwnershipState, OwnershipInput]>([
  [
    "a request for an earlier timeline",
    owner(OWNER),
    { kind: "requested", timeline: "1a", untilMs: 1 },
  ],
  [
    "a request during the activation",
    successor(ACTIVATING),
    { kind: "requested", timeline: "2a", untilMs: 1 },
  ],
  ["abandoning without a timeline", startingState(undefined), { kind: "abandoned" }],
  ["completing without a timeline", successor(WAITING), { kind: "completed" }],
  ["a failed request of the owner", owner(OWNER), { kind: "failed" }],
  [
    "the refusal of a replaced node",
    successor({ name: "replaced", by: "2b" }),
    { kind: "refused" },
  ],
])("%s changes nothing", (_, state, input) => {
  expect(run(state, input)).toEqual({ ...state, effects: [] });
});

it("BK-17 only a node without a claim accepts writes, from its activation to its release", () => {
  const { writeAccess } = HANDOVER_RULES;
  expect([WAITING, RESERVED, ACTIVATING].map(successor).map(writeAccess)).toEqual([
    "refuse",
    "hold",
    "hold",
  ]);
  expect([RESERVED, ACTIVATING, OWNER, RELEASING].map(owner).map(writeAccess)).toEqual([
    "unchanged",
    "accept",
    "accept",
    "refuse",
  ]);
});

it("BK-21 a node's own activation overrides an earlier one only if that can be fenced", () => {
  const successorBeside = (other: TimelineRecord) =>
    HANDOVER_RULES.successorOf(CLAIM, surveyed([other, timeline("3a", "own", "activated")]).survey);
  expect(successorBeside(timeline("2b", "activated"))).toBeUndefined();
  expect(successorBeside(timeline("2b", "activated", "unfenceable"))).toBe("2b");
});
