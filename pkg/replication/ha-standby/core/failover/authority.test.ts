import { describe, expect, it } from "vitest";
import type { Rules } from "../rules.js";
import { Lab, TICKS } from "../testing.js";

const LEASE = TICKS.ttlTicks - TICKS.driftTicks;

/** A pair whose primary is partitioned from both its standby and the arbiter. */
function alone(rules: Partial<Rules> = {}): Lab {
  const lab = new Lab(["a", "b"], {}, rules).found();
  lab.arbiter.fate = (from) => (from === "a" ? "failed" : "answered");
  lab.isolate("a");
  return lab;
}

describe("a lease", () => {
  it("HA-4 is valid from when the request was sent, minus the drift margin", () => {
    const lab = alone();
    const { leaseAt } = lab.state("a").lead ?? { leaseAt: 0 };
    const { now } = lab.state("a");
    lab.tick(LEASE - (now - leaseAt) - 1, ["a"]);
    const before = lab.view("a").authority;
    lab.tick(1, ["a"]);
    expect([before, lab.view("a").authority]).toEqual([true, false]);
  });

  it("HA-4 is extended from the send time even if the response is slow", () => {
    const lab = alone();
    lab.arbiter.fate = () => "under way";
    lab.until(() => lab.state("a").lead?.renewal !== null, "a renewal is under way");
    const { renewal } = lab.state("a").lead ?? {};
    lab.tick(3, ["a"]);
    lab.input("a", {
      kind: "arbiter",
      id: renewal?.id ?? 0,
      answer: { ok: true, record: lab.arbiter.record() },
    });
    expect(lab.state("a").lead?.leaseAt).toBe(renewal?.sentAt);
  });

  it("HA-4 is invalidated by an event loop stall (FC-079)", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.propose("a", 1);
    lab.arbiter.fate = () => "under way";
    lab.loses = "heartbeat";
    lab.input("a", { kind: "stalled" });
    lab.deliver();
    expect([lab.view("a").authority, lab.answers("a")]).toEqual([false, []]);
    lab.arbiter.fate = () => "answered";
    lab.tick(TICKS.requestTicks);
    expect(lab.answers("a")).toEqual(["answer 1"]);
  });

  it("HA-4 is renewed immediately after a stall, along with the standbys' promises", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.input("a", { kind: "stalled" });
    expect(lab.view("a").authority).toBe(true);
    lab.arbiter.fate = () => "failed";
    lab.input("a", { kind: "stalled" });
    expect(lab.view("a").authority).toBe(false);
    lab.deliver();
    expect(lab.view("a").authority).toBe(true);
  });

  it("HA-4 is not used if it has expired by the time the grant arrives", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.crash("a");
    lab.arbiter.fate = (_, { op }) => (op === "acquire" ? "under way" : "answered");
    lab.until(() => lab.state("b").claim?.stage === "acquiring", "b asks for the lease");
    const id = lab.state("b").claim?.id ?? 0;
    lab.input("b", { kind: "stalled" });
    lab.arbiter.arrive();
    lab.input("b", { kind: "arbiter", id, answer: { ok: true, record: lab.arbiter.record() } });
    expect(lab.view("b").role).not.toBe("primary");
  });
});

describe("a renewal that fails at once", () => {
  it("HA-4 is retried after one heartbeat interval, and at the normal interval after a success", () => {
    const lab = new Lab(["a", "b"]).found();
    const leftAt: number[] = [];
    lab.arbiter.fate = (_, { op }) => {
      if (op === "renew") leftAt.push(lab.state("a").now + 1);
      return leftAt.length <= 3 ? "failed" : "answered";
    };
    lab.tick(12);
    const gaps = leftAt.slice(1).map((at, index) => at - (leftAt[index] ?? 0));
    const { heartbeatTicks, renewTicks } = TICKS;
    expect(gaps.slice(0, 4)).toEqual([heartbeatTicks, heartbeatTicks, heartbeatTicks, renewTicks]);
  });
});

describe("without its arbiter", () => {
  const withoutArbiter = (ids: string[], rules: Partial<Rules> = {}) => {
    const lab = new Lab(ids, {}, rules).found();
    lab.arbiter.fate = () => "failed";
    return lab;
  };

  it("HA-5 a connected pair accepts writes indefinitely", () => {
    const lab = withoutArbiter(["a", "b"]);
    lab.tick(20 * TICKS.ttlTicks);
    lab.propose("a", 1);
    lab.deliver();
    expect(lab.answers("a")).toEqual(["answer 1"]);
    expect(lab.notes("a")).not.toContain("authority_lost");
  });

  /** The promotable standby `c` is partitioned away; `a` and `b` stay connected. */
  function goesOnWithOneWord(rules: Partial<Rules>): boolean {
    const lab = withoutArbiter(["a", "b", "c"], rules);
    lab.isolate("c");
    lab.tick(2 * TICKS.ttlTicks);
    lab.propose("a", 1);
    lab.deliver();
    return lab.answers("a").includes("answer 1");
  }

  it("HA-5 the primary needs a promise from every promotable standby (FC-087)", () => {
    expect(goesOnWithOneWord({})).toBe(false);
    const anyOne: Partial<Rules> = { agrees: (promises) => promises.includes(true) };
    expect(goesOnWithOneWord(anyOne)).toBe(true);
  });

  it("HA-5 an empty in-sync set gives no write authority", () => {
    const lab = new Lab(["a", "b"]);
    lab.boot("a");
    lab.until(() => lab.view("a").isLeader, "a leads alone");
    lab.arbiter.fate = () => "failed";
    lab.tick(LEASE);
    expect(lab.view("a")).toMatchObject({ role: "primary", authority: false });
    expect(lab.state("a").lead?.inSync).toEqual([]);
  });
});

describe("write authority", () => {
  it("HA-6 defers the acknowledgement of an applied write until authority returns (FC-101)", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.node("a").works = false;
    lab.propose("a", 1);
    lab.deliver();
    const [apply] = lab.asked("a", "apply");
    lab.arbiter.fate = () => "under way";
    lab.input("a", { kind: "stalled" });
    const position = {
      index: apply?.upTo ?? lab.state("a").applied,
      term: lab.state("a").hard.term,
    };
    lab.input("a", { kind: "applied", upTo: position });
    expect(lab.answers("a")).toEqual(["hold 1"]);
    lab.deliver();
    expect(lab.answers("a")).toEqual(["settle 1"]);
  });

  it("HA-6 answers a pending write once, with an unknown outcome, on step-down", () => {
    const lab = alone();
    lab.propose("a", 1);
    lab.until(() => lab.view("b").role === "primary", "b takes over");
    lab.cut.clear();
    lab.until(() => lab.view("a").role === "standby", "a follows");
    lab.tick(TICKS.ttlTicks);
    expect(lab.answers("a")).toEqual(["refuse 1 COMMIT_UNKNOWN"]);
  });

  it("HA-6 refuses writes and reads without authority", () => {
    const lab = alone();
    lab.tick(LEASE, ["a"]);
    lab.propose("a", 1);
    lab.input("a", { kind: "read", ticket: 2 });
    expect(lab.answers("a")).toEqual(["refuse 1 NO_LEADER", "refuse 2 NO_LEADER"]);
  });
});

describe("a refused renewal", () => {
  /**
   * The arbiter has granted the lease to another node, and the primary has no other evidence of
   * that.
   */
  function goesOn(rules: Partial<Rules>): boolean {
    const lab = new Lab(["a", "b"], {}, rules).found();
    lab.arbiter.epoch += 1;
    lab.arbiter.holder = lab.ids[1] ?? null;
    lab.tick(TICKS.renewTicks + 1);
    return lab.view("a").role === "primary";
  }

  it("HA-23 makes the primary step down at once", () => {
    expect(goesOn({})).toBe(false);
    expect(goesOn({ mustYield: () => false })).toBe(true);
  });

  it("HA-23 fails the pending requests", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.loses = "wal_ack";
    lab.propose("a", 1);
    lab.arbiter.released = true;
    lab.loses = null;
    lab.letters = [];
    lab.isolate("b");
    lab.tick(TICKS.renewTicks + 1, ["a"]);
    expect(lab.notes("a")).toContain("lease_lost");
    expect(lab.answers("a")).toEqual(["refuse 1 COMMIT_UNKNOWN"]);
  });
});
