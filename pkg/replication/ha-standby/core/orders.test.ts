import { describe, expect, it } from "vitest";
import type { HaEffect } from "./effects.js";
import { Lab, name, TICKS } from "./testing.js";

const LONG = 100;
const FLAGS = [
  [false, false],
  [true, false],
  [false, true],
  [true, true],
] as const;

const promote = (lab: Lab, id: string, force = false, othersStopped = false) =>
  lab.input(id, { kind: "promote", ticket: 7, force, othersStopped });

function refusal(lab: Lab, id: string): Extract<HaEffect, { kind: "refuse" }> {
  const found = lab.asked(id, "refuse").at(-1);
  if (found === undefined) throw new Error("nothing was refused");
  return found;
}

describe("role change events", () => {
  const told = (lab: Lab, id: string) =>
    lab.asked(id, "note").map(({ event, reason }) => `${event}: ${reason}`);

  it("HA-34 a switchover reports no loss, and names the old primary", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.input("a", { kind: "switchover", ticket: 1, target: null });
    lab.until(() => lab.view("b").isLeader, "b takes over");
    expect(told(lab, "b")).toContain("became_primary: a handed over");
    expect(told(lab, "b").join()).not.toContain("primary_lost");
    expect(lab.state("b").lead?.cause).toBe("order");
  });

  it("HA-34 a failover names the silent primary and the write pause in seconds", () => {
    const lab = new Lab(["a", "b"], { tickMs: 500 }).found();
    lab.crash("a");
    lab.until(() => lab.view("b").isLeader, "b takes over");
    const all = told(lab, "b").join("\n");
    const why =
      /^became_primary: a has been silent for \d+(\.\d)? s; no acknowledged write is missing$/m;
    expect(all).toMatch(why);
    expect(all).toMatch(/^primary_ready: .*; writes paused for \d+(\.\d)? s$/m);
    expect(lab.state("b").lead?.cause).toBe("automatic");
  });

  it("HA-34 a silent primary is logged once, however many promotion attempts fail", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.crash("a");
    lab.arbiter.fate = () => "failed";
    lab.tick(20 * TICKS.failoverTicks);
    expect(told(lab, "b").filter((note) => note.startsWith("primary_lost")).length).toBe(1);
    expect(told(lab, "b").filter((note) => note.startsWith("claim_failed")).length).toBeGreaterThan(
      1,
    );
  });

  it("HA-34 a failover reports when writes may be missing", () => {
    const why = (options: ConstructorParameters<typeof Lab>[1], force = false) => {
      const lab = new Lab(["a", "b"], options).found();
      lab.crash("a");
      if (force) {
        lab.tick(2 * TICKS.failoverTicks);
        promote(lab, "b", true, true);
      }
      lab.until(() => lab.view("b").isLeader, "b takes over");
      return told(lab, "b").findLast((note) => note.startsWith("became_primary"));
    };
    expect(why({ syncMode: "async" })).toContain("; writes that only a had may be missing");
    expect(why({ arbiter: "peer", policy: "availability" })).toContain("only a had may be missing");
    const ordered = why({ arbiter: "peer", policy: "consistency", syncMode: "async" }, true);
    expect(ordered).toBe(
      "became_primary: promoted by an operator; writes that only a had may be missing",
    );
  });

  it("HA-34 a bootstrap and the return of the last primary are not reported as failovers", () => {
    const lab = new Lab(["a", "b"]).found();
    expect(lab.state("a").lead?.cause).toBe("founding");
    lab.restart(lab.crash("a"));
    lab.until(() => lab.view("a").isLeader, "a is back");
    expect(lab.state("a").lead?.cause).toBe("restart");
  });

  it("HA-34 a standby that has not responded in this epoch has an unknown position", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.crash("a");
    lab.until(() => lab.view("b").isLeader, "b takes over");
    expect(lab.view("b").standbys).toMatchObject([{ id: "a", isHeard: false }]);
  });
});

describe("admin commands never reduce availability", () => {
  it("HA-33 a standby keeps sending promises to its primary during a manual promotion", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.arbiter.fate = () => "failed";
    lab.tick(2 * TICKS.ttlTicks);
    lab.arbiter.fate = () => "under way";
    for (let round = 0; round < 3 * TICKS.ttlTicks; round += 1) {
      promote(lab, "b");
      lab.tick();
      expect(lab.view("a").isLeader).toBe(true);
    }
  });

  it.each(["lease", "peer"] as const)(
    "HA-33 promoting a serving primary is a no-op, whatever the flags (%s)",
    (arbiter) => {
      for (const [force, othersStopped] of FLAGS) {
        const lab = new Lab(["a", "b"], { arbiter, policy: "availability" }).found();
        lab.crash("b");
        lab.tick(2 * TICKS.lostTicks);
        const { term } = lab.state("a").hard;
        promote(lab, "a", force, othersStopped);
        expect(lab.asked("a", "done")).toMatchObject([{ ticket: 7, term, already: true }]);
        expect(lab.view("a")).toMatchObject({ role: "primary", isLeader: true, term });
      }
    },
  );

  it("HA-33 a blocked primary resumes alone once the operator confirms that its standby is stopped", () => {
    const lab = new Lab(["a", "b"], { arbiter: "peer" }).found();
    lab.crash("b");
    lab.tick(2 * TICKS.lostTicks);
    promote(lab, "a");
    expect(refusal(lab, "a")).toMatchObject({
      reason: "this node is primary already, but writes wait: b does not answer",
      hint: "if b is stopped: nornicctl promote --others-stopped",
    });
    expect(lab.view("a").role).toBe("primary");
    promote(lab, "a", false, true);
    lab.until(() => lab.view("a").isLeader, "a goes on alone");
    lab.propose("a", 8);
    expect(lab.answers("a")).toEqual(["refuse 7 NO_STANDBY", "done 7", "answer 8"]);
  });

  it("HA-33 a primary whose arbiter is unreachable stays primary, whatever the flags", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.crash("b");
    lab.arbiter.fate = () => "failed";
    lab.tick(2 * TICKS.ttlTicks);
    promote(lab, "a", true, true);
    expect(refusal(lab, "a").reason).toContain("the arbiter does not answer");
    lab.arbiter.fate = () => "answered";
    lab.tick(TICKS.heartbeatTicks + 1);
    expect(lab.view("a").isLeader).toBe(true);
  });

  /** Requests a switchover after an event loop stall, before the arbiter has responded again. */
  function switchedAfterStall(): Lab {
    const lab = new Lab(["a", "b"]).found();
    lab.arbiter.fate = () => "under way";
    lab.input("a", { kind: "stalled" });
    lab.input("a", { kind: "switchover", ticket: 1, target: null });
    lab.deliver();
    expect([lab.answers("a"), lab.view("a").role]).toEqual([[], "primary"]);
    return lab;
  }

  it("HA-33 after a stall, a primary waits for the arbiter before it refuses a switchover", () => {
    const lab = switchedAfterStall();
    const id = lab.state("a").lead?.renewal?.id ?? 0;
    lab.arbiter.fate = () => "answered";
    lab.input("a", { kind: "arbiter", id, answer: { ok: true, record: lab.arbiter.record() } });
    lab.until(() => lab.view("b").isLeader, "b takes over");
    expect(lab.answers("a")).toEqual(["done 1"]);
  });

  it("HA-33 a switchover is aborted and writes resume as soon as the arbiter is unreachable", () => {
    const lab = switchedAfterStall();
    lab.tick(TICKS.requestTicks);
    expect(refusal(lab, "a").reason).toContain("the arbiter does not answer");
    lab.propose("a", 2);
    lab.deliver();
    expect(lab.answers("a")).toEqual(["refuse 1 CONFLICT", "answer 2"]);
  });

  it("HA-25 a primary that stops while the arbiter is unreachable waits until its standby has caught up", () => {
    const lab = new Lab(["a", "b"], { syncMode: "async" }).found();
    lab.arbiter.fate = () => "failed";
    lab.tick(2 * TICKS.ttlTicks);
    lab.loses = "wal_batch";
    lab.propose("a", 1);
    lab.deliver();
    expect(lab.answers("a")).toEqual(["answer 1"]);
    lab.input("a", { kind: "stop" });
    expect(lab.state("a").lead?.switchover).toMatchObject({ target: "b" });
    lab.loses = null;
    lab.until(() => lab.state("a").lead?.switchover === null, "a may end");
    expect(lab.node("b").entries).toEqual(lab.node("a").entries);
    expect(lab.view("a").role).toBe("primary");
  });

  it("HA-33 a refused promotion does not interrupt the standby's snapshot transfer", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.crash("b");
    const { applied, hard } = lab.state("a");
    lab.input("a", { kind: "compacted", base: { index: applied, term: hard.term } });
    lab.boot("b", {}, { disk: "b-new" }).works = false;
    lab.until(() => lab.stage("b") === "full_sync", "b copies everything");
    const { failedClaims, claimAfter, rejoin } = lab.state("b");
    promote(lab, "b");
    lab.until(() => lab.state("b").claim === null, "it is refused");
    expect(refusal(lab, "b").reason).toContain("a is primary");
    expect(lab.state("b")).toMatchObject({ failedClaims, claimAfter, rejoin });
    expect(lab.view("a").isLeader).toBe(true);
  });

  it("HA-33 a refused promotion names the unreachable nodes and the flags that override them", () => {
    const lab = new Lab(["a", "b", "c"], { arbiter: "peer" }).found();
    const b = lab.crash("b");
    lab.crash("a");
    lab.restart(b);
    lab.crash("c");
    promote(lab, "b");
    lab.tick(LONG);
    expect(refusal(lab, "b")).toMatchObject({
      reason: "a and c do not answer and may have newer writes",
      hint:
        "if a and c are stopped and you accept the loss of what only they have: " +
        "nornicctl promote --force --others-stopped",
    });
  });

  it("HA-33 a refused switchover names the standbys that could take over", () => {
    const lab = new Lab(["a", "b", "c"], { syncMode: "sync" }).found();
    lab.isolate("c");
    lab.tick(2 * TICKS.lostTicks);
    lab.input("a", { kind: "switchover", ticket: 1, target: name("c") });
    expect(refusal(lab, "a")).toMatchObject({
      reason: "c is not in sync; this node stays primary",
      hint: "hand over to b instead: nornicctl switchover b",
    });
    expect(lab.view("a").isLeader).toBe(true);
  });
});
