import { describe, expect, it } from "vitest";
import { TestCluster } from "../../../../../test/support/cores/ha-standby.ts";

/** The kinds of the entries with which `b` opens its epoch. */
function opening(cluster: TestCluster): readonly string[] {
  cluster.until(() => cluster.view("b").isLeader, "b leads");
  const { term } = cluster.state("b").hard;
  return cluster.node("b").entries.flatMap((entry) => (entry.term === term ? entry.kind : []));
}

describe("the first entries of an epoch", () => {
  it("HA-40 an async takeover skips the indexes of entries that it may lack", () => {
    const cluster = new TestCluster(["a", "b"], { syncMode: "async" }).bootstrap();
    cluster.dropKind = "wal_batch";
    // Heartbeats announce these entries; the standby never learns of the last three.
    cluster.propose("a", 1, 2, 3, 4, 5, 6);
    cluster.tick(2);
    cluster.propose("a", 7, 8, 9);
    const lostUpTo = cluster.crash("a").state.log.last;
    cluster.messages = [];
    expect(opening(cluster)).toEqual(["marker", ...Array(6 + 4).fill("noop")]);
    expect(cluster.state("b").log.last).toBeGreaterThan(lostUpTo);
  });

  it("HA-40 a switchover skips none", () => {
    const cluster = new TestCluster(["a", "b"], { syncMode: "async" }).bootstrap();
    cluster.input("a", { kind: "switchover", ticket: 1, target: null });
    expect(opening(cluster)).toEqual(["noop"]);
  });

  it.each(["semi_sync", "sync"] as const)("HA-40 a %s takeover skips none", (syncMode) => {
    const cluster = new TestCluster(["a", "b"], { syncMode }).bootstrap();
    cluster.crash("a");
    expect(opening(cluster)).toEqual(["noop"]);
  });
});
