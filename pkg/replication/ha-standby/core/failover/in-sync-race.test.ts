import { describe, expect, it } from "vitest";
import { name, TestCluster } from "../../../../../test/support/cores/ha-standby.ts";
import type { Rules } from "../rules.ts";

const LONG = 100;
const leads = (cluster: TestCluster, id: string) => () => cluster.view(id).isLeader;

describe("an in-sync set that changes during a promotion", () => {
  /** Changes the arbiter's in-sync set just before each lease acquisition. */
  const changing = (cluster: TestCluster, ...sets: string[][]) => {
    cluster.arbiter.outcome = (_, { op }) => {
      const next = op === "acquire" ? sets.shift() : undefined;
      if (next !== undefined) cluster.arbiter.inSync = next.map(name);
      return "answered";
    };
  };
  const withoutThird = (rules: Partial<Rules> = {}) => {
    const cluster = new TestCluster(["a", "b", "c"], {}, rules).bootstrap();
    cluster.isolate("c");
    cluster.until(() => cluster.arbiter.inSync.length === 2, "c is out of sync");
    cluster.cut.clear();
    return cluster;
  };

  /**
   * Before `b`'s lease request arrives, `c` joins the in-sync set and alone receives an
   * acknowledged write. Then `a` fails.
   */
  function leadsWithoutWrite(rules: Partial<Rules>): boolean {
    const cluster = withoutThird(rules);
    cluster.isolate("b");
    cluster.arbiter.outcome = (_, { op }) => (op === "acquire" ? "delayed" : "answered");
    const asks = () => cluster.state("b").claim?.stage === "acquiring";
    for (let tick = 0; !asks() && tick < LONG; tick += 1) cluster.tick(1, ["b"]);
    cluster.input("a", { kind: "stalled" });
    cluster.until(() => cluster.arbiter.inSync.length === 3, "c is added");
    cluster.propose("a", 1);
    cluster.deliver();
    expect(cluster.responses("a")).toEqual(["answer 1"]);
    const written = cluster.state("a").log.last;
    cluster.crash("a");
    cluster.isolate("c");
    cluster.until(() => !cluster.arbiter.record().held, "the lease of a runs out");
    cluster.arbiter.deliverDelayed();
    cluster.arbiter.outcome = () => "answered";
    cluster.tick(LONG);
    if (cluster.view("b").isLeader) return true;
    cluster.cut.clear();
    cluster.until(
      () => cluster.view("b").isLeader || cluster.view("c").isLeader,
      "the nodes are in contact",
    );
    expect(cluster.view("c").isLeader && cluster.state("c").log.last >= written).toBe(true);
    return false;
  }

  const anySet: Partial<Rules> = { expectedInSyncSet: () => undefined };

  it("HA-32 waits for a newly added standby, which may alone have an acknowledged write (FC-090)", () => {
    expect(leadsWithoutWrite({})).toBe(false);
    expect(leadsWithoutWrite(anySet)).toBe(true);
  });

  it("HA-32 restarts the attempt, which succeeds with the current set", () => {
    const cluster = withoutThird();
    cluster.crash("a");
    changing(cluster, ["a", "b", "c"]);
    cluster.until(leads(cluster, "b"), "b takes over");
    expect(cluster.notes("b")).not.toContain("claim_failed");
    const asked = cluster.arbiter.requests("acquire").slice(-2);
    expect(asked.map(({ request }) => request)).toMatchObject([
      { ifInSync: ["a", "b"] },
      { ifInSync: ["a", "b", "c"] },
    ]);
  });

  it("HA-32 restarts the attempt at most three times", () => {
    const cluster = withoutThird();
    const [all, two] = [
      ["a", "b", "c"],
      ["a", "b"],
    ];
    cluster.crash("a");
    changing(cluster, all, two, all, two, all);
    const before = cluster.arbiter.requests("acquire").length;
    cluster.until(() => cluster.notes("b").includes("claim_failed"), "the promotion attempt fails");
    expect(cluster.arbiter.requests("acquire").length - before).toBe(4);
    cluster.until(leads(cluster, "b"), "the next attempt succeeds");
  });

  /**
   * `a` has no in-sync standby when the promotion starts, but has `b`'s promise when the lease is
   * requested.
   */
  function leadsBesideSupportedPrimary(rules: Partial<Rules>): boolean {
    const cluster = new TestCluster(["a", "b", "c"], {}, rules).bootstrap();
    for (const id of ["b", "c"]) cluster.isolate(id);
    cluster.until(() => cluster.arbiter.inSync.length === 1, "a is alone in sync");
    cluster.arbiter.endsAt = 0;
    changing(cluster, ["a", "b"]);
    cluster.input("c", { kind: "promote", ticket: 7, force: true, othersStopped: false });
    for (let tick = 0; tick < LONG && cluster.state("c").claim !== null; tick += 1)
      cluster.tick(1, ["c"]);
    expect(cluster.responses("c")).toContain(
      cluster.view("c").isLeader ? "done 7" : "refuse 7 CONFLICT",
    );
    return cluster.view("c").isLeader;
  }

  it("HA-32 makes a forced promotion conditional on the set too (FC-084)", () => {
    expect(leadsBesideSupportedPrimary({})).toBe(false);
    expect(leadsBesideSupportedPrimary(anySet)).toBe(true);
  });
});
