import { describe, expect, it } from "vitest";
import { Lab, TICKS } from "./testing.js";
import type { Fate } from "./testing-arbiter.js";

/** One tick starts the promotion attempt; the others are heartbeats that align the standby. */
const RECOVERY_TICKS_MAX = 2 * TICKS.heartbeatTicks;

/**
 * The primary has crashed and its lease has ended. The standby has chosen its epoch, but its fence
 * and its lease request are delayed by its disk while the primary restarts and takes the lease.
 */
function race(
  syncMode: "async" | "semi_sync" | "sync",
  standbyEpochsAhead: number,
  grant: Fate = "answered",
): Lab {
  const lab = new Lab(["a", "b"], { syncMode }).found();
  const dead = lab.crash("a");
  for (let failed = 0; failed < standbyEpochsAhead; failed += 1) {
    lab.arbiter.fate = (_, { op }) => (op === "acquire" ? "failed" : "answered");
    lab.until(() => lab.arbiter.requests("acquire").length > 1 + failed, "b's request fails");
  }
  lab.arbiter.fate = () => "answered";
  lab.node("b").syncs = false;
  lab.until(() => lab.state("b").claim?.stage === "fencing", "b seeks an epoch");
  lab.arbiter.fate = (_, { op }) => (op === "acquire" ? grant : "answered");
  lab.restart(dead);
  lab.input("a", { kind: "tick" });
  lab.arbiter.fate = () => "answered";
  expect(lab.arbiter.record()).toMatchObject({ holder: "a", held: true });
  expect(lab.state("b").hard).toMatchObject({
    term: lab.state("a").hard.term + standbyEpochsAhead,
    votedFor: "b",
  });
  return lab;
}

function expectWritesSoon(lab: Lab, ticksMax: number): void {
  lab.node("b").syncs = true;
  lab.sync("b");
  lab.deliver();
  lab.until(() => lab.view("a").isLeader && lab.stage("b") === "streaming", "a leads", ticksMax);
  lab.propose("a", 1);
  lab.deliver();
  expect(lab.answers("a")).toEqual(["answer 1"]);
  expect(lab.arbiter.record()).toMatchObject({ holder: "a", epoch: lab.state("b").hard.term });
}

describe.each(["async", "semi_sync", "sync"] as const)("competing promotions, %s", (syncMode) => {
  it("HA-39 the lease holder takes a new epoch at once when the other node sought the same", () => {
    const lab = race(syncMode, 0);
    expectWritesSoon(lab, RECOVERY_TICKS_MAX);
    expect(lab.state("a").setbacks).toBe(0);
  });

  it("HA-39 the lease holder does not wait for a candidate that failed to get the lease", () => {
    const lab = race(syncMode, 1);
    // The fence arrives before the candidate hears of the new primary.
    lab.letters = [];
    expectWritesSoon(lab, RECOVERY_TICKS_MAX);
  });

  it("HA-39 a node that was fenced before it learned of its grant does not wait either", () => {
    const lab = race(syncMode, 1, "unheard");
    expectWritesSoon(lab, TICKS.failoverTicks - 1);
  });
});
