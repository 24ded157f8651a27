import { describe, expect, it } from "vitest";
import { TestCluster, TICKS } from "../../../../../test/support/cores/ha-standby.ts";
import type { Rules } from "../rules.ts";

/** `b` was down while `a` wrote. It is back and responds, but receives no entries. */
function returnsWithoutEntries(rules: Partial<Rules> = {}): TestCluster {
  const cluster = new TestCluster(["a", "b"], {}, rules).bootstrap();
  const b = cluster.crash("b");
  cluster.until(() => cluster.arbiter.inSync.length === 1, "b is removed from the in-sync set");
  cluster.propose("a", 1, 2);
  expect(cluster.responses("a")).toEqual(["answer 1", "answer 2"]);
  cluster.dropKind = "wal_batch";
  cluster.restart(b);
  cluster.tick(3 * TICKS.heartbeatTicks);
  return cluster;
}

describe("a returning standby", () => {
  it("HA-10 joins the in-sync set once it has all acknowledged writes (FC-106)", () => {
    const cluster = returnsWithoutEntries();
    expect(cluster.arbiter.inSync).toEqual(["a"]);
    cluster.dropKind = null;
    cluster.until(() => cluster.arbiter.inSync.length === 2, "b joins the in-sync set");
    expect(cluster.node("b").entries).toEqual(cluster.node("a").entries);
    const tooEarly = returnsWithoutEntries({ mayJoin: () => true });
    expect(tooEarly.arbiter.inSync).toEqual(["a", "b"]);
    expect(tooEarly.node("b").entries.length).toBeLessThan(tooEarly.node("a").entries.length);
  });

  it("HA-10 is reported in sync only after the arbiter has recorded it", () => {
    const cluster = returnsWithoutEntries();
    cluster.arbiter.outcome = (_, { op }) => (op === "record" ? "delayed" : "answered");
    cluster.dropKind = null;
    cluster.until(() => cluster.state("a").lead?.pending != null, "it is being recorded");
    cluster.tick(TICKS.heartbeatTicks);
    expect(cluster.node("b").entries).toEqual(cluster.node("a").entries);
    expect(cluster.state("b").follow?.reportedInSync).toBe(false);
    cluster.arbiter.outcome = () => "answered";
    cluster.until(
      () => cluster.state("b").follow?.reportedInSync === true,
      "b is reported in sync",
    );
    expect(cluster.arbiter.inSync).toEqual(["a", "b"]);
  });

  it("HA-10 is not reported in sync before the epoch's first entry is committed", () => {
    const cluster = new TestCluster(["a", "b"], { arbiter: "peer", syncMode: "sync" }).bootstrap();
    cluster.restart(cluster.crash("a"));
    cluster.dropKind = "wal_batch";
    cluster.until(() => cluster.view("a").role === "primary", "a begins an epoch");
    const begun = () =>
      cluster.state("a").hard.commit >= (cluster.state("a").lead?.readyIndex ?? 0);
    cluster.tick(4 * TICKS.heartbeatTicks);
    expect([begun(), cluster.state("b").follow?.reportedInSync]).toEqual([false, false]);
    cluster.dropKind = null;
    cluster.until(
      () => cluster.state("b").follow?.reportedInSync === true,
      "b is reported in sync",
    );
    expect(begun()).toBe(true);
  });
});
