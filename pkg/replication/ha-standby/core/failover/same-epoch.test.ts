import { describe, expect, it } from "vitest";
import type { RequestOutcome } from "../../../../../test/support/cores/arbiter.ts";
import { TestCluster, TICKS } from "../../../../../test/support/cores/ha-standby.ts";

/** One tick starts the promotion attempt; the others are heartbeats that align the standby. */
const RECOVERY_TICKS_MAX = 2 * TICKS.heartbeatTicks;

/**
 * The primary has crashed and its lease has ended. The standby has chosen its epoch, but its fence
 * and its lease request are delayed by its disk while the primary restarts and takes the lease.
 */
function race(
  syncMode: "async" | "semi_sync" | "sync",
  standbyEpochsAhead: number,
  grant: RequestOutcome = "answered",
): TestCluster {
  const cluster = new TestCluster(["a", "b"], { syncMode }).bootstrap();
  const dead = cluster.crash("a");
  for (let failed = 0; failed < standbyEpochsAhead; failed += 1) {
    cluster.arbiter.outcome = (_, { op }) => (op === "acquire" ? "failed" : "answered");
    cluster.until(
      () => cluster.arbiter.requests("acquire").length > 1 + failed,
      "b's request fails",
    );
  }
  cluster.arbiter.outcome = () => "answered";
  cluster.node("b").autoSync = false;
  cluster.until(() => cluster.state("b").claim?.stage === "fencing", "b seeks an epoch");
  cluster.arbiter.outcome = (_, { op }) => (op === "acquire" ? grant : "answered");
  cluster.restart(dead);
  // The standby's disk also delays its response to the position query.
  for (let tick = 0; tick <= TICKS.fenceTicks; tick += 1) cluster.input("a", { kind: "tick" });
  cluster.arbiter.outcome = () => "answered";
  expect(cluster.arbiter.record()).toMatchObject({ holder: "a", held: true });
  expect(cluster.state("b").hard).toMatchObject({
    term: cluster.state("a").hard.term + standbyEpochsAhead,
    votedFor: "b",
  });
  return cluster;
}

function expectWritesSoon(cluster: TestCluster, ticksMax: number): void {
  cluster.node("b").autoSync = true;
  cluster.sync("b");
  cluster.deliver();
  cluster.until(
    () => cluster.view("a").isLeader && cluster.stage("b") === "streaming",
    "a leads",
    ticksMax,
  );
  cluster.propose("a", 1);
  cluster.deliver();
  expect(cluster.responses("a")).toEqual(["answer 1"]);
  expect(cluster.arbiter.record()).toMatchObject({
    holder: "a",
    epoch: cluster.state("b").hard.term,
  });
}

describe.each(["async", "semi_sync", "sync"] as const)("competing promotions, %s", (syncMode) => {
  it("HA-39 the lease holder takes a new epoch at once when the other node sought the same", () => {
    const cluster = race(syncMode, 0);
    expectWritesSoon(cluster, RECOVERY_TICKS_MAX);
    expect(cluster.state("a").backoffCount).toBe(0);
  });

  it("HA-39 the lease holder does not wait for a candidate that failed to get the lease", () => {
    const cluster = race(syncMode, 1);
    // The fence arrives before the candidate hears of the new primary.
    cluster.messages = [];
    expectWritesSoon(cluster, RECOVERY_TICKS_MAX);
  });

  it("HA-39 a node that was fenced before it learned of its grant does not wait either", () => {
    const cluster = race(syncMode, 1, "response lost");
    expectWritesSoon(cluster, TICKS.failoverTicks - 1);
  });
});
