import { expect, it } from "vitest";
import { MEMBER_WAIT_MS, stateOf } from "./core.ts";

const LATE_MS = 60_000;
const DECIDED = { wasPassed: true, decidedBy: { index: 9, term: 2 } };
const LEADER = { leads: true, leaderId: "self" };

/** By default a follower of `a`, which has just thrown and has no report. */
function stateWith({ kind = "repeatable", members = {}, wasPassed = false, decidedBy, ...now }) {
  return stateOf(
    { index: 7, term: 2, kind, codeId: "code" },
    { cleared: new Set(), members: new Map(Object.entries(members)), wasPassed, decidedBy },
    {
      hasAbort: false,
      isSnapshotWaiting: false,
      leads: false,
      leaderId: "a",
      waitedMs: 0,
      isOwn: false,
      isCleared: false,
      awaited: ["a", "b"],
      isCommitted: () => true,
      ...now,
    },
  );
}

it.each([
  ["an abort outweighs a snapshot", "retry", { hasAbort: true, isSnapshotWaiting: true }],
  ["a snapshot has arrived", "overruled", { ...LEADER, isOwn: true, isSnapshotWaiting: true }],
  ["the leader's own command", "proposing", { ...LEADER, isOwn: true, members: { a: "passed" } }],
  ["a leader's trial is no evidence", "retry", { ...LEADER, kind: "predicted" }],
  ["a follower's trial awaits the abort", "waiting", { kind: "predicted" }],
  ["a follower's trial is overdue", "retry", { kind: "predicted", waitedMs: MEMBER_WAIT_MS }],
  ["a trial is never overruled", "retry", { kind: "predicted", ...DECIDED }],
  ["a leader has passed the command", "overruled", DECIDED],
  ["that leader's log may hold an abort", "waiting", { ...DECIDED, isCommitted: () => false }],
  ["a voter has passed it", "yielding", { ...LEADER, ...DECIDED, members: { b: "passed" } }],
  ["the leader has not thrown", "waiting", { waitedMs: LATE_MS }],
  [
    "the leader may abort",
    "waiting",
    { isCleared: true, members: { a: "threw" }, waitedMs: LATE_MS },
  ],
  ["a report may still clear it", "waiting", LEADER],
  ["a timeline is not cleared", "undecided", { ...LEADER, waitedMs: LATE_MS }],
  ["the leader cannot decide either", "undecided", { members: { a: "threw" }, waitedMs: LATE_MS }],
  [
    "an absent process has passed it",
    "undecided",
    { ...LEADER, isCleared: true, wasPassed: true, waitedMs: LATE_MS },
  ],
  ["a member has not reported", "waiting", { ...LEADER, isCleared: true, members: { a: "threw" } }],
  ["its report is overdue", "proposing", { ...LEADER, isCleared: true, waitedMs: MEMBER_WAIT_MS }],
  [
    "all members have reported",
    "proposing",
    { ...LEADER, isCleared: true, members: { a: "threw", b: "absent" } },
  ],
])("SM-24 %s: %s", (_, state, situation) => {
  expect(stateWith(situation)).toBe(state);
});
