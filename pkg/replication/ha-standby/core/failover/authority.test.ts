import { describe, expect, it } from "vitest";
import { TestCluster, TICKS } from "../../../../../test/support/cores/ha-standby.ts";
import type { Rules } from "../rules.ts";

const LEASE = TICKS.ttlTicks - TICKS.driftTicks;

/** A pair whose primary is partitioned from both its standby and the arbiter. */
function isolatedPrimary(rules: Partial<Rules> = {}): TestCluster {
  const cluster = new TestCluster(["a", "b"], {}, rules).bootstrap();
  cluster.arbiter.outcome = (from) => (from === "a" ? "failed" : "answered");
  cluster.isolate("a");
  return cluster;
}

describe("a lease", () => {
  it("HA-4 is valid from when the request was sent, minus the drift margin", () => {
    const cluster = isolatedPrimary();
    const { leaseAt } = cluster.state("a").lead ?? { leaseAt: 0 };
    const { now } = cluster.state("a");
    cluster.tick(LEASE - (now - leaseAt) - 1, ["a"]);
    const before = cluster.view("a").authority;
    cluster.tick(1, ["a"]);
    expect([before, cluster.view("a").authority]).toEqual([true, false]);
  });

  it("HA-4 is extended from the send time even if the response is slow", () => {
    const cluster = isolatedPrimary();
    cluster.arbiter.outcome = () => "delayed";
    cluster.until(() => cluster.state("a").lead?.renewal !== null, "a renewal is in flight");
    const { renewal } = cluster.state("a").lead ?? {};
    cluster.tick(3, ["a"]);
    cluster.input("a", {
      kind: "arbiter",
      id: renewal?.id ?? 0,
      answer: { ok: true, record: cluster.arbiter.record() },
    });
    expect(cluster.state("a").lead?.leaseAt).toBe(renewal?.sentAt);
  });

  it("HA-4 is invalidated by an event loop stall (FC-079)", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.propose("a", 1);
    cluster.arbiter.outcome = () => "delayed";
    cluster.dropKind = "heartbeat";
    cluster.input("a", { kind: "stalled" });
    cluster.deliver();
    expect([cluster.view("a").authority, cluster.responses("a")]).toEqual([false, []]);
    cluster.arbiter.outcome = () => "answered";
    cluster.tick(TICKS.requestTicks);
    expect(cluster.responses("a")).toEqual(["answer 1"]);
  });

  it("HA-4 is renewed immediately after a stall, along with the standbys' promises", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.input("a", { kind: "stalled" });
    expect(cluster.view("a").authority).toBe(true);
    cluster.arbiter.outcome = () => "failed";
    cluster.input("a", { kind: "stalled" });
    expect(cluster.view("a").authority).toBe(false);
    cluster.deliver();
    expect(cluster.view("a").authority).toBe(true);
  });

  it("HA-4 is not used if it has expired by the time the grant arrives", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.crash("a");
    cluster.arbiter.outcome = (_, { op }) => (op === "acquire" ? "delayed" : "answered");
    cluster.until(() => cluster.state("b").claim?.stage === "acquiring", "b asks for the lease");
    const id = cluster.state("b").claim?.id ?? 0;
    cluster.input("b", { kind: "stalled" });
    cluster.arbiter.deliverDelayed();
    cluster.input("b", {
      kind: "arbiter",
      id,
      answer: { ok: true, record: cluster.arbiter.record() },
    });
    expect(cluster.view("b").role).not.toBe("primary");
  });
});

describe("a renewal that fails at once", () => {
  it("HA-4 is retried every tick until the lease ends, and then once per heartbeat interval", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    const leftAt: number[] = [];
    cluster.arbiter.outcome = (_, { op }) => {
      if (op === "renew") leftAt.push(cluster.state("a").now + 1);
      return leftAt.length <= TICKS.ttlTicks ? "failed" : "answered";
    };
    cluster.tick(4 * TICKS.ttlTicks);
    const gaps = leftAt.slice(1).map((at, index) => at - (leftAt[index] ?? 0));
    const { heartbeatTicks, renewTicks, ttlTicks, driftTicks } = TICKS;
    const quick = ttlTicks - driftTicks - renewTicks;
    expect(gaps.slice(0, ttlTicks + 1)).toEqual([
      ...Array(quick).fill(1),
      ...Array(ttlTicks - quick).fill(heartbeatTicks),
      renewTicks,
    ]);
  });
});

describe("without its arbiter", () => {
  const withoutArbiter = (ids: string[], rules: Partial<Rules> = {}) => {
    const cluster = new TestCluster(ids, {}, rules).bootstrap();
    cluster.arbiter.outcome = () => "failed";
    return cluster;
  };

  it("HA-5 a connected pair accepts writes indefinitely", () => {
    const cluster = withoutArbiter(["a", "b"]);
    cluster.tick(20 * TICKS.ttlTicks);
    cluster.propose("a", 1);
    cluster.deliver();
    expect(cluster.responses("a")).toEqual(["answer 1"]);
    expect(cluster.notes("a")).not.toContain("authority_lost");
  });

  /** The promotable standby `c` is partitioned away; `a` and `b` stay connected. */
  function continuesWithOnePromise(rules: Partial<Rules>): boolean {
    const cluster = withoutArbiter(["a", "b", "c"], rules);
    cluster.isolate("c");
    cluster.tick(2 * TICKS.ttlTicks);
    cluster.propose("a", 1);
    cluster.deliver();
    return cluster.responses("a").includes("answer 1");
  }

  it("HA-5 the primary needs a promise from every promotable standby (FC-087)", () => {
    expect(continuesWithOnePromise({})).toBe(false);
    const anyOne: Partial<Rules> = { hasAllPromises: (promises) => promises.includes(true) };
    expect(continuesWithOnePromise(anyOne)).toBe(true);
  });

  it("HA-5 an empty in-sync set gives no write authority", () => {
    const cluster = new TestCluster(["a", "b"]);
    cluster.boot("a");
    cluster.until(() => cluster.view("a").isLeader, "a leads alone");
    cluster.arbiter.outcome = () => "failed";
    cluster.tick(LEASE);
    expect(cluster.view("a")).toMatchObject({ role: "primary", authority: false });
    expect(cluster.state("a").lead?.inSync).toEqual([]);
  });
});

describe("write authority", () => {
  it("HA-6 defers the acknowledgement of an applied write until authority returns (FC-101)", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.node("a").completesEffects = false;
    cluster.propose("a", 1);
    cluster.deliver();
    const [apply] = cluster.effectsOf("a", "apply");
    cluster.arbiter.outcome = () => "delayed";
    cluster.input("a", { kind: "stalled" });
    const position = {
      index: apply?.upTo ?? cluster.state("a").applied,
      term: cluster.state("a").hard.term,
    };
    cluster.input("a", { kind: "applied", upTo: position });
    expect(cluster.responses("a")).toEqual(["hold 1"]);
    cluster.deliver();
    expect(cluster.responses("a")).toEqual(["settle 1"]);
  });

  it("HA-6 answers a pending write once, with an unknown outcome, on step-down", () => {
    const cluster = isolatedPrimary();
    cluster.propose("a", 1);
    cluster.until(() => cluster.view("b").role === "primary", "b takes over");
    cluster.cut.clear();
    cluster.until(() => cluster.view("a").role === "standby", "a follows");
    cluster.tick(TICKS.ttlTicks);
    expect(cluster.responses("a")).toEqual(["refuse 1 COMMIT_UNKNOWN"]);
  });

  it("HA-6 refuses writes and reads without authority", () => {
    const cluster = isolatedPrimary();
    cluster.tick(LEASE, ["a"]);
    cluster.propose("a", 1);
    cluster.input("a", { kind: "read", ticket: 2 });
    expect(cluster.responses("a")).toEqual(["refuse 1 NO_LEADER", "refuse 2 NO_LEADER"]);
  });
});

describe("a refused renewal", () => {
  /**
   * The arbiter has granted the lease to another node, and the primary has no other evidence of
   * that.
   */
  function continuesAsPrimary(rules: Partial<Rules>): boolean {
    const cluster = new TestCluster(["a", "b"], {}, rules).bootstrap();
    cluster.arbiter.epoch += 1;
    cluster.arbiter.holder = cluster.ids[1] ?? null;
    cluster.tick(TICKS.renewTicks + 1);
    return cluster.view("a").role === "primary";
  }

  it("HA-23 makes the primary step down at once", () => {
    expect(continuesAsPrimary({})).toBe(false);
    expect(continuesAsPrimary({ mustStepDown: () => false })).toBe(true);
  });

  it("HA-23 fails the pending requests", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.dropKind = "wal_ack";
    cluster.propose("a", 1);
    cluster.arbiter.released = true;
    cluster.dropKind = null;
    cluster.messages = [];
    cluster.isolate("b");
    cluster.tick(TICKS.renewTicks + 1, ["a"]);
    expect(cluster.notes("a")).toContain("lease_lost");
    expect(cluster.responses("a")).toEqual(["refuse 1 COMMIT_UNKNOWN"]);
  });
});
