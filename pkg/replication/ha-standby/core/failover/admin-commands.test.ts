import { describe, expect, it } from "vitest";
import { name, TestCluster, TICKS } from "../../../../../test/support/cores/ha-standby.ts";
import type { HaEffect } from "../effects.ts";

const LONG = 100;
const FLAGS = [
  [false, false],
  [true, false],
  [false, true],
  [true, true],
] as const;

const promote = (cluster: TestCluster, id: string, force = false, othersStopped = false) =>
  cluster.input(id, { kind: "promote", ticket: 7, force, othersStopped });

function refusal(cluster: TestCluster, id: string): Extract<HaEffect, { kind: "refuse" }> {
  const found = cluster.effectsOf(id, "refuse").at(-1);
  if (found === undefined) throw new Error("nothing was refused");
  return found;
}

describe("role change events", () => {
  const events = (cluster: TestCluster, id: string) =>
    cluster.effectsOf(id, "note").map(({ event, reason }) => `${event}: ${reason}`);

  it("HA-34 a switchover reports no loss, and names the old primary", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.input("a", { kind: "switchover", ticket: 1, target: null });
    cluster.until(() => cluster.view("b").isLeader, "b takes over");
    expect(events(cluster, "b")).toContain("became_primary: a handed over");
    expect(events(cluster, "b").join()).not.toContain("primary_lost");
    expect(cluster.state("b").lead?.cause).toBe("order");
  });

  it("HA-34 a failover names the silent primary and the write pause in seconds", () => {
    const cluster = new TestCluster(["a", "b"], { tickMs: 500 }).bootstrap();
    cluster.crash("a");
    cluster.until(() => cluster.view("b").isLeader, "b takes over");
    const all = events(cluster, "b").join("\n");
    const why =
      /^became_primary: a has been silent for \d+(\.\d)? s; no acknowledged write is missing$/m;
    expect(all).toMatch(why);
    expect(all).toMatch(/^primary_ready: .*; writes paused for \d+(\.\d)? s$/m);
    expect(cluster.state("b").lead?.cause).toBe("automatic");
  });

  it("HA-34 a silent primary is logged once, however many promotion attempts fail", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.crash("a");
    cluster.arbiter.outcome = () => "failed";
    cluster.tick(20 * TICKS.failoverTicks);
    expect(events(cluster, "b").filter((note) => note.startsWith("primary_lost")).length).toBe(1);
    expect(
      events(cluster, "b").filter((note) => note.startsWith("claim_failed")).length,
    ).toBeGreaterThan(1);
  });

  it("HA-34 a failover reports when writes may be missing", () => {
    const why = (options: ConstructorParameters<typeof TestCluster>[1], force = false) => {
      const cluster = new TestCluster(["a", "b"], options).bootstrap();
      cluster.crash("a");
      if (force) {
        cluster.tick(2 * TICKS.failoverTicks);
        promote(cluster, "b", true, true);
      }
      cluster.until(() => cluster.view("b").isLeader, "b takes over");
      return events(cluster, "b").findLast((note) => note.startsWith("became_primary"));
    };
    expect(why({ syncMode: "async" })).toContain("; writes that only a had may be missing");
    expect(why({ arbiter: "peer", policy: "availability" })).toContain("only a had may be missing");
    const ordered = why({ arbiter: "peer", policy: "consistency", syncMode: "async" }, true);
    expect(ordered).toBe(
      "became_primary: promoted by an operator; writes that only a had may be missing",
    );
  });

  it("HA-34 a bootstrap and the return of the last primary are not reported as failovers", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    expect(cluster.state("a").lead?.cause).toBe("founding");
    cluster.restart(cluster.crash("a"));
    cluster.until(() => cluster.view("a").isLeader, "a is back");
    expect(cluster.state("a").lead?.cause).toBe("restart");
  });

  it("HA-34 a standby that has not responded in this epoch has an unknown position", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.crash("a");
    cluster.until(() => cluster.view("b").isLeader, "b takes over");
    expect(cluster.view("b").standbys).toMatchObject([{ id: "a", hasResponded: false }]);
  });
});

describe("admin commands never reduce availability", () => {
  it("HA-33 a standby keeps sending promises to its primary during a manual promotion", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.arbiter.outcome = () => "failed";
    cluster.tick(2 * TICKS.ttlTicks);
    cluster.arbiter.outcome = () => "delayed";
    for (let round = 0; round < 3 * TICKS.ttlTicks; round += 1) {
      promote(cluster, "b");
      cluster.tick();
      expect(cluster.view("a").isLeader).toBe(true);
    }
  });

  it.each(["lease", "peer"] as const)(
    "HA-33 promoting a serving primary is a no-op, whatever the flags (%s)",
    (arbiter) => {
      for (const [force, othersStopped] of FLAGS) {
        const cluster = new TestCluster(["a", "b"], {
          arbiter,
          policy: "availability",
        }).bootstrap();
        cluster.crash("b");
        cluster.tick(2 * TICKS.lostTicks);
        const { term } = cluster.state("a").hard;
        promote(cluster, "a", force, othersStopped);
        expect(cluster.effectsOf("a", "done")).toMatchObject([{ ticket: 7, term, already: true }]);
        expect(cluster.view("a")).toMatchObject({ role: "primary", isLeader: true, term });
      }
    },
  );

  it("HA-33 a blocked primary resumes alone once the operator confirms that its standby is stopped", () => {
    const cluster = new TestCluster(["a", "b"], { arbiter: "peer" }).bootstrap();
    cluster.crash("b");
    cluster.tick(2 * TICKS.lostTicks);
    promote(cluster, "a");
    expect(refusal(cluster, "a")).toMatchObject({
      reason: "this node is primary already, but refuses writes: b does not answer",
      hint: "if b is stopped: nornicctl promote --others-stopped",
    });
    expect(cluster.view("a").role).toBe("primary");
    promote(cluster, "a", false, true);
    cluster.until(() => cluster.view("a").isLeader, "a goes on alone");
    cluster.propose("a", 8);
    expect(cluster.responses("a")).toEqual(["refuse 7 NO_STANDBY", "done 7", "answer 8"]);
  });

  it.each([null, 10 * LONG])(
    "HA-33 promoting a sync primary without a standby fails and names the fallback (%s ticks)",
    (fallbackTicks) => {
      const ticks = { ...TICKS, fallbackTicks };
      const cluster = new TestCluster(["a", "b"], { syncMode: "sync", ticks }).bootstrap();
      cluster.crash("a");
      cluster.until(() => cluster.view("b").isLeader, "b takes over");
      for (const [force, othersStopped] of FLAGS) promote(cluster, "b", force, othersStopped);
      expect(refusal(cluster, "b").hint).toContain("sync_fallback");
      expect(cluster.responses("b")).toEqual(FLAGS.map(() => "refuse 7 NO_STANDBY"));
      expect(cluster.view("b").isLeader).toBe(true);
    },
  );

  it("HA-33 a primary whose arbiter is unreachable stays primary, whatever the flags", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.crash("b");
    cluster.arbiter.outcome = () => "failed";
    cluster.tick(2 * TICKS.ttlTicks);
    promote(cluster, "a", true, true);
    expect(refusal(cluster, "a").reason).toContain("the arbiter does not answer");
    cluster.arbiter.outcome = () => "answered";
    cluster.tick(TICKS.heartbeatTicks + 1);
    expect(cluster.view("a").isLeader).toBe(true);
  });

  /** Requests a switchover after an event loop stall, before the arbiter has responded again. */
  function switchedAfterStall(): TestCluster {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.arbiter.outcome = () => "delayed";
    cluster.input("a", { kind: "stalled" });
    cluster.input("a", { kind: "switchover", ticket: 1, target: null });
    cluster.deliver();
    expect([cluster.responses("a"), cluster.view("a").role]).toEqual([[], "primary"]);
    return cluster;
  }

  it("HA-33 after a stall, a primary waits for the arbiter before it refuses a switchover", () => {
    const cluster = switchedAfterStall();
    const id = cluster.state("a").lead?.renewal?.id ?? 0;
    cluster.arbiter.outcome = () => "answered";
    cluster.input("a", {
      kind: "arbiter",
      id,
      answer: { ok: true, record: cluster.arbiter.record() },
    });
    cluster.until(() => cluster.view("b").isLeader, "b takes over");
    expect(cluster.responses("a")).toEqual(["done 1"]);
  });

  it("HA-33 a switchover is aborted and writes resume as soon as the arbiter is unreachable", () => {
    const cluster = switchedAfterStall();
    cluster.tick(TICKS.requestTicks);
    expect(refusal(cluster, "a").reason).toContain("the arbiter does not answer");
    cluster.propose("a", 2);
    cluster.deliver();
    expect(cluster.responses("a")).toEqual(["refuse 1 CONFLICT", "answer 2"]);
  });

  it("HA-25 a primary that stops while the arbiter is unreachable waits until its standby has caught up", () => {
    const cluster = new TestCluster(["a", "b"], { syncMode: "async" }).bootstrap();
    cluster.arbiter.outcome = () => "failed";
    cluster.tick(2 * TICKS.ttlTicks);
    cluster.dropKind = "wal_batch";
    cluster.propose("a", 1);
    cluster.deliver();
    expect(cluster.responses("a")).toEqual(["answer 1"]);
    cluster.input("a", { kind: "stop" });
    expect(cluster.state("a").lead?.switchover).toMatchObject({ target: "b" });
    cluster.dropKind = null;
    cluster.until(() => cluster.state("a").lead?.switchover === null, "a may end");
    expect(cluster.node("b").entries).toEqual(cluster.node("a").entries);
    expect(cluster.view("a").role).toBe("primary");
  });

  it.each([
    ["peer", "read_ready"],
    ["lease", "refuse"],
  ] as const)(
    "HA-51 with the arbiter %s, a read on an isolated primary gets %s",
    (arbiter, kind) => {
      const cluster = new TestCluster(["a", "b"], { arbiter }).bootstrap();
      cluster.arbiter.outcome = () => "failed";
      cluster.isolate("a");
      cluster.tick(LONG);
      expect(cluster.view("a")).toMatchObject({ role: "primary", authority: false });
      cluster.input("a", { kind: "read", ticket: 9 });
      expect(cluster.effectsOf("a", kind)).toHaveLength(1);
    },
  );

  it.each([false, true])("HA-51 a silent primary must be stopped first (force: %s)", (force) => {
    const cluster = new TestCluster(["a", "b"], { arbiter: "peer" }).bootstrap();
    cluster.isolate("a");
    const { term } = cluster.state("b").hard;
    promote(cluster, "b", force);
    cluster.tick(LONG);
    expect(cluster.view("b")).toMatchObject({ role: "standby", term });
    expect(refusal(cluster, "b").hint).toBe(
      "a must be stopped first; then: nornicctl promote --others-stopped",
    );
    cluster.crash("a");
    promote(cluster, "b", force, true);
    cluster.until(() => cluster.view("b").isLeader, "b takes over");
  });

  it("HA-33 a refused promotion does not interrupt the standby's snapshot transfer", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.crash("b");
    const { applied, hard } = cluster.state("a");
    cluster.input("a", { kind: "compacted", base: { index: applied, term: hard.term } });
    cluster.boot("b", {}, { disk: "b-new" }).completesEffects = false;
    cluster.until(() => cluster.stage("b") === "full_sync", "b needs a snapshot");
    const { failedClaims, claimAfter, rejoin } = cluster.state("b");
    promote(cluster, "b");
    cluster.until(() => cluster.state("b").claim === null, "it is refused");
    expect(refusal(cluster, "b").reason).toContain("a is primary");
    expect(cluster.state("b")).toMatchObject({ failedClaims, claimAfter, rejoin });
    expect(cluster.view("a").isLeader).toBe(true);
  });

  it("HA-33 a refused promotion names the unreachable nodes and the flags that override them", () => {
    const cluster = new TestCluster(["a", "b", "c"], { arbiter: "peer" }).bootstrap();
    const b = cluster.crash("b");
    cluster.crash("a");
    cluster.restart(b);
    cluster.crash("c");
    promote(cluster, "b");
    cluster.tick(LONG);
    expect(refusal(cluster, "b")).toMatchObject({
      reason: "a and c do not answer and may have newer writes",
      hint:
        "if a and c are stopped and you accept the loss of what only they have: " +
        "nornicctl promote --force --others-stopped",
    });
  });

  it("HA-33 a refused switchover names the standbys that could take over", () => {
    const cluster = new TestCluster(["a", "b", "c"], { syncMode: "sync" }).bootstrap();
    cluster.isolate("c");
    cluster.tick(2 * TICKS.lostTicks);
    cluster.input("a", { kind: "switchover", ticket: 1, target: name("c") });
    expect(refusal(cluster, "a")).toMatchObject({
      reason: "c is not in sync; this node stays primary",
      hint: "hand over to b instead: nornicctl switchover b",
    });
    expect(cluster.view("a").isLeader).toBe(true);
  });
});
