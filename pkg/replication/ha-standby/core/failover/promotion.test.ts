import { describe, expect, it } from "vitest";
import type { HaMessage } from "../../messages.js";
import type { Rules } from "../rules.js";
import { inEpoch, Lab, name, TICKS } from "../testing.js";

const LONG = 100;
const leads = (lab: Lab, id: string) => () => lab.view(id).isLeader;

describe("bootstrap", () => {
  /**
   * The node is configured as primary, but its disk has another node's epoch. The arbiter is empty.
   */
  function obeysSettings(rules: Partial<Rules>): boolean {
    const lab = new Lab(["a", "b"], {}, rules);
    lab.boot("a", { terms: [1, 3], votedFor: "b" });
    lab.tick(LONG);
    return lab.view("a").role === "primary";
  }

  it("HA-17 the configured role does not override a stored epoch", () => {
    expect(obeysSettings({})).toBe(false);
    expect(obeysSettings({ startsAsPrimary: (configured) => configured })).toBe(true);
  });

  it("HA-17 needs a response from every node when there is no arbiter (FC-096)", () => {
    const lab = new Lab(["a", "b", "c"], { arbiter: "peer" });
    lab.boot("a");
    lab.boot("b");
    lab.tick(LONG);
    expect(lab.view("a").role).toBe("standby");
    lab.boot("c");
    lab.until(leads(lab, "a"), "a founds the epoch");
  });

  it("HA-17 a node configured as standby does not bootstrap", () => {
    const lab = new Lab(["a", "b"]);
    lab.boot("b");
    lab.tick(LONG);
    expect(lab.view("b")).toMatchObject({ role: "standby", epoch: 0 });
  });
});

describe("a promotion", () => {
  it("HA-18 queries positions, persists the epoch, fences, acquires the lease, and only then serves", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.crash("a");
    lab.until(leads(lab, "b"), "b takes over");
    const steps = lab.node("b").effects.flatMap((one): string[] => {
      if (one.kind === "ask_arbiter") return [one.request.op];
      if (one.kind === "send" && one.body.kind === "fence") return ["fence"];
      if (one.kind === "persist") return [one.entries.length > 0 ? "first entry" : "epoch"];
      return one.kind === "note" && one.event === "primary_ready" ? ["serves"] : [];
    });
    const order = ["read", "epoch", "fence", "acquire", "first entry", "serves"];
    expect([...new Set(steps)].filter((step) => order.includes(step))).toEqual(order);
  });

  it("HA-38 waits for an operator while automatic failover is paused", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.input("b", { kind: "pause", on: true });
    lab.crash("a");
    lab.until(() => lab.notes("b").includes("claim_failed"), "b tries");
    lab.tick(LONG);
    expect(lab.view("b").isLeader).toBe(false);
    lab.input("b", { kind: "promote", ticket: 5, force: false, othersStopped: false });
    lab.until(leads(lab, "b"), "an order is carried out");
  });

  it("HA-38 proceeds automatically when the pause ends", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.input("b", { kind: "pause", on: true });
    lab.crash("a");
    lab.tick(LONG);
    lab.input("b", { kind: "pause", on: false });
    lab.until(leads(lab, "b"), "b takes over");
  });

  it("HA-18 leaves a standby if the arbiter does not respond", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.crash("a");
    lab.arbiter.fate = (_, { op }) => (op === "acquire" ? "failed" : "answered");
    lab.until(() => lab.notes("b").includes("claim_failed"), "the claim fails");
    expect(lab.view("b")).toMatchObject({ role: "standby", isLeader: false });
    lab.arbiter.fate = () => "answered";
    lab.until(leads(lab, "b"), "the next one does not");
  });

  it("HA-18 leaves a standby after a crash, even if the lease was granted (FC-099)", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.crash("a");
    lab.arbiter.fate = (_, { op }) => (op === "acquire" ? "unheard" : "answered");
    lab.until(() => lab.state("b").claim?.stage === "acquiring", "b asks for the lease");
    expect(lab.arbiter.holder).toBe("b");
    lab.restart(lab.crash("b"));
    expect(lab.view("b")).toMatchObject({ role: "standby", isLeader: false });
    lab.arbiter.fate = () => "answered";
    const { epoch } = lab.arbiter;
    lab.until(leads(lab, "b"), "what was granted to it is its own");
    expect(lab.state("b").hard.term).toBeGreaterThan(epoch);
  });
});

describe("a standby is promoted automatically only if", () => {
  it("HA-19 it has heard from its primary since it started (FC-095)", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.crash("a");
    lab.restart(lab.crash("b"));
    lab.tick(LONG);
    expect(lab.view("b").role).not.toBe("primary");
  });

  it("HA-19 it was reported in sync and has all entries known to be committed (FC-106)", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.loses = "wal_batch";
    lab.propose("a", 1);
    lab.deliver();
    const { follow } = lab.state("b");
    lab.message("a", "b", {
      kind: "heartbeat",
      epoch: lab.state("a").hard.term,
      at: 1,
      round: 1,
      last: { index: lab.state("a").log.last, term: lab.state("a").hard.term },
      commit: lab.state("a").log.last,
      authority: true,
      inSync: true,
      disk: "b-disk",
      table: null,
    });
    expect(follow?.told).toBe(true);
    lab.crash("a");
    lab.tick(LONG);
    expect(lab.view("b").role).not.toBe("primary");
  });

  /** An `async` pair whose standby knows of a write that it never received. */
  function behind(change: Parameters<Lab["options"]>[1] = {}): Lab {
    const lab = new Lab(["a", "b"], { syncMode: "async", ...change }).found();
    lab.loses = "wal_batch";
    lab.propose("a", 1);
    lab.until(
      () => (lab.state("b").follow?.commit ?? 0) > lab.state("b").log.last,
      "b hears of it",
    );
    return lab;
  }

  it("HA-19 in async mode it may lack writes from after it joined the in-sync set", () => {
    const lab = behind();
    lab.crash("a");
    lab.until(leads(lab, "b"), "b takes over");
  });

  it("HA-19 in async mode it must have the writes from before it joined", () => {
    const lab = behind();
    lab.restart(lab.crash("b"));
    lab.until(() => lab.state("b").follow?.told === true, "b is told that it is in sync");
    lab.crash("a");
    lab.tick(LONG);
    expect(lab.view("b").role).not.toBe("primary");
  });

  it("HA-19 a manual promotion still needs force if the standby knows of missing writes", () => {
    const lab = behind({ autoFailover: false });
    lab.crash("a");
    lab.tick(LONG);
    lab.input("b", { kind: "promote", ticket: 2, force: false, othersStopped: false });
    lab.tick(LONG);
    expect(lab.answers("b")).toEqual(["refuse 2 CONFLICT"]);
  });

  it("HA-19 it is in the arbiter's in-sync set", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.crash("a");
    lab.arbiter.inSync = [name("a")];
    lab.tick(LONG);
    expect(lab.view("b").role).not.toBe("primary");
    lab.arbiter.inSync = [name("a"), name("b")];
    lab.until(leads(lab, "b"), "b is named");
  });
});

describe("the old primary", () => {
  /**
   * The primary's lease has expired, and it is partitioned from `b`, whose promise it still holds.
   */
  function leadsBesideIt(rules: Partial<Rules>): boolean {
    const lab = new Lab(["a", "b"], {}, rules).found();
    lab.arbiter.fate = (from) => (from === "a" ? "failed" : "answered");
    lab.tick(2 * TICKS.ttlTicks);
    lab.isolate("a");
    lab.input("b", { kind: "gone", peer: name("a") });
    for (let tick = 0; tick < LONG; tick += 1) {
      lab.tick();
      if (lab.view("b").isLeader) return lab.view("a").authority;
    }
    throw new Error("b never took over");
  }

  it("HA-20 is not replaced while a standby's promise to it is valid (FC-084)", () => {
    expect(leadsBesideIt({})).toBe(false);
    expect(leadsBesideIt({ promiseIsOver: () => true })).toBe(true);
  });

  it("HA-20 is replaced as soon as the promise expires if its process is down", () => {
    const ticksUntil = (isGone: boolean) => {
      const lab = new Lab(["a", "b"]).found();
      lab.crash("a");
      const { now } = lab.state("b");
      if (isGone) lab.input("b", { kind: "gone", peer: name("a") });
      lab.until(leads(lab, "b"), "b takes over");
      return lab.state("b").now - now;
    };
    expect(ticksUntil(true)).toBeLessThanOrEqual(TICKS.ttlTicks + 2);
    expect(ticksUntil(true)).toBeLessThan(ticksUntil(false));
  });

  it("HA-20 is protected by a full promise period after a standby restarts", () => {
    const lab = new Lab(["a", "b"]).found();
    const { now, promiseUntil } = lab.restart(lab.crash("b")).state;
    expect(promiseUntil - now).toBe(TICKS.ttlTicks + 1);
  });
});

describe("with several standbys", () => {
  it("HA-21 in semi_sync mode all other in-sync standbys must respond", () => {
    const lab = new Lab(["a", "b", "c"]).found();
    lab.crash("a");
    const c = lab.crash("c");
    lab.tick(LONG);
    expect(lab.view("b").role).not.toBe("primary");
    lab.restart(c);
    lab.until(() => lab.view("b").isLeader || lab.view("c").isLeader, "they hear each other");
  });

  it("HA-21 a candidate yields to a responding node with a newer log (FC-090)", () => {
    const lab = new Lab(["a", "b", "c"]).found();
    lab.isolate("b");
    lab.propose("a", 1);
    lab.deliver();
    expect(lab.answers("a")).toEqual(["answer 1"]);
    lab.crash("a");
    lab.cut.clear();
    lab.until(() => lab.view("b").isLeader || lab.view("c").isLeader, "one of them takes over");
    expect(lab.view("c").isLeader).toBe(true);
  });

  it("HA-21 in sync mode an in-sync standby needs no other standby", () => {
    const lab = new Lab(["a", "b", "c"], { syncMode: "sync" }).found();
    lab.crash("a");
    lab.crash("c");
    lab.until(leads(lab, "b"), "b takes over");
  });

  it("HA-21 fences from failing candidates do not delay a promotion forever", () => {
    const lab = new Lab(["a", "b", "c"]).found();
    lab.crash("a");
    lab.crash("c");
    lab.node("b").state = { ...lab.state("b"), setbacks: 4 };
    for (let epoch = 50; epoch < 60; epoch += 1) {
      lab.tick(2 * TICKS.failoverTicks);
      const fence = { epoch: inEpoch(epoch), candidate: name("c"), reason: "test" };
      lab.message("c", "b", { kind: "fence", ...fence });
    }
    expect(lab.notes("b")).toContain("claim_started");
  });

  it("HA-21 in sync mode a candidate yields to a node with entries of a later epoch", () => {
    const ticks = { ...TICKS, fallbackTicks: 0 };
    const lab = new Lab(["a", "b", "c"], { arbiter: "peer", syncMode: "sync", ticks }).found();
    const order = { kind: "promote", ticket: 7, force: false, othersStopped: false } as const;
    lab.crash("a");
    lab.tick(TICKS.failoverTicks);
    lab.loses = "heartbeat";
    lab.input("b", order);
    lab.until(leads(lab, "b"), "b takes over, and c does not hear of it");
    lab.propose("b", 1);
    lab.deliver();
    expect(lab.answers("b")).toContain("answer 1");
    lab.restart(lab.crash("b"));
    lab.input("c", order);
    lab.tick(LONG);
    expect(lab.answers("c")).toEqual(["refuse 7 CONFLICT"]);
    expect(lab.view("c").role).not.toBe("primary");
  });
});

describe("eligibility", () => {
  it("HA-22 the last lease holder takes its role back in a new epoch", () => {
    const lab = new Lab(["a", "b"]).found();
    const { term } = lab.state("a").hard;
    lab.restart(lab.crash("a"));
    lab.until(leads(lab, "a"), "a is back");
    expect(lab.state("a").hard.term).toBeGreaterThan(term);
  });

  it("HA-22 the newest log takes over when all nodes respond and none has a primary", () => {
    const lab = new Lab(["a", "b", "c"]);
    Object.assign(lab.arbiter, { epoch: 2, holder: name("c"), inSync: [name("c")] });
    lab.boot("a", { terms: [1, 1], epoch: 1, votedFor: "c" });
    lab.boot("b", { terms: [1, 1, 1], epoch: 1, votedFor: "c" });
    lab.tick(LONG);
    expect([lab.view("a").role, lab.view("b").role]).not.toContain("primary");
    lab.boot("c");
    lab.until(leads(lab, "b"), "b has most");
  });
});

describe("a forced promotion", () => {
  const order = (lab: Lab, id: string, force: boolean, othersStopped = false) =>
    lab.input(id, { kind: "promote", ticket: 7, force, othersStopped });

  it("HA-22 accepts data loss; without force an out-of-sync node stays standby", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.isolate("b");
    lab.propose("a", 1);
    lab.tick(2 * TICKS.lostTicks);
    expect(lab.answers("a")).toEqual(["answer 1"]);
    lab.crash("a");
    order(lab, "b", false);
    lab.tick(LONG);
    expect(lab.answers("b")).toEqual(["refuse 7 CONFLICT"]);
    order(lab, "b", true);
    lab.until(leads(lab, "b"), "b is forced");
    expect(lab.answers("b")).toContain("done 7");
  });

  it("HA-22 creates no second primary while the first has its standbys' promises", () => {
    const lab = new Lab(["a", "b", "c"], { syncMode: "sync" }).found();
    lab.isolate("c");
    lab.tick(2 * TICKS.lostTicks);
    expect(lab.arbiter.inSync).toEqual(["a", "b"]);
    lab.arbiter.fate = (from) => (from === "c" ? "answered" : "failed");
    lab.tick(2 * TICKS.ttlTicks);
    order(lab, "c", true);
    lab.tick(LONG);
    expect(lab.view("a").isLeader).toBe(true);
    expect(lab.view("c").role).not.toBe("primary");
    expect(lab.answers("c")).toEqual(["refuse 7 CONFLICT"]);
    lab.crash("a");
    lab.crash("b");
    order(lab, "c", true, true);
    lab.until(leads(lab, "c"), "an operator vouches that the others are stopped");
  });

  it("HA-22 needs the operator to confirm that the others are stopped when there is no arbiter", () => {
    const lab = new Lab(["a", "b"], { arbiter: "peer" }).found();
    lab.restart(lab.crash("b"));
    lab.crash("a");
    order(lab, "b", true);
    lab.tick(LONG);
    expect(lab.answers("b")).toEqual(["refuse 7 CONFLICT"]);
    order(lab, "b", true, true);
    lab.until(leads(lab, "b"), "b is forced");
  });
});

describe("without an arbiter", () => {
  it("HA-22 the last primary does not return if another node took over after its position response", () => {
    const lab = new Lab(["a", "b"], { arbiter: "peer" }).found();
    lab.loses = "promote";
    lab.input("a", { kind: "switchover", ticket: 1, target: null });
    lab.until(() => lab.view("a").role !== "primary", "a has handed over");
    lab.loses = null;
    while (lab.state("a").claim === null) lab.input("a", { kind: "tick" });
    const [query] = lab.posted("position_query");
    if (query === undefined) throw new Error("a asks before it takes its role back");
    lab.letters = [];
    lab.message("a", "b", query);
    const [answer] = lab.posted("position_answer");
    if (answer === undefined) throw new Error("b answers");
    const { log, hard } = lab.state("a");
    const last = { index: log.last, term: hard.term };
    lab.message("a", "b", { kind: "promote", epoch: hard.term, last, reason: "switchover" });
    lab.propose("b", 2);
    expect(lab.answers("b")).toEqual(["answer 2"]);
    lab.letters = [];
    lab.message("b", "a", answer);
    lab.tick(LONG);
    const written = (id: string) => lab.node(id).entries.some(({ payload }) => payload[0] === 2);
    expect([written("a"), written("b")]).toEqual([true, true]);
  });

  it("HA-22 a forced primary outranks epochs that it never saw, and keeps its writes", () => {
    const lab = new Lab(["a", "b"], { arbiter: "peer" }).found();
    const a = lab.crash("a");
    lab.restart(lab.crash("b"));
    lab.input("b", { kind: "promote", ticket: 1, force: true, othersStopped: true });
    lab.until(leads(lab, "b"), "b is forced");
    lab.propose("b", 2);
    expect(lab.answers("b")).toEqual(["done 1", "answer 2"]);
    const { last } = lab.state("b").log;
    const hard = { ...a.durable.hard, term: inEpoch(41), votedFor: name("a"), epoch: 41 };
    lab.restart({ ...a, durable: { ...a.durable, hard } });
    lab.until(() => lab.stage("a") === "streaming", "a follows");
    expect(lab.view("b")).toMatchObject({ role: "primary" });
    expect(lab.node("b").entries.filter(({ index }) => index <= last)).toHaveLength(last);
  });

  it("HA-22 the last primary does not return while another node knows a newer epoch", () => {
    const lab = new Lab(["a", "b"], { arbiter: "peer" }).found();
    const epoch = lab.state("a").hard.term + 1;
    const [a, b] = [lab.crash("a"), lab.crash("b")];
    const hard = { ...b.durable.hard, term: inEpoch(epoch), votedFor: name("b"), epoch };
    lab.restart({ ...b, durable: { hard, entries: b.durable.entries.slice(0, -1) } });
    lab.restart(a);
    lab.until(leads(lab, "a"), "a has most");
  });
});

describe("a switchover", () => {
  it("HA-25 swaps the roles without losing an acknowledged write (FC-097)", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.propose("a", 1);
    lab.input("a", { kind: "switchover", ticket: 2, target: null });
    lab.propose("a", 3);
    lab.until(leads(lab, "b"), "b takes over");
    expect(lab.answers("a")).toEqual(["refuse 3 NO_LEADER", "answer 1", "done 2"]);
    lab.until(() => lab.stage("a") === "streaming", "a is standby");
    expect(lab.node("b").entries).toEqual(lab.node("a").entries);
    expect(lab.arbiter.requests("release")).toMatchObject([{ from: "a" }]);
    expect(lab.state("b").now).toBeLessThan(LONG);
  });

  it("HA-25 times out if the standby does not catch up, and the primary resumes", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.loses = "wal_batch";
    lab.propose("a", 1);
    lab.input("a", { kind: "switchover", ticket: 2, target: name("b") });
    lab.tick(TICKS.switchoverTicks + 1);
    expect(lab.answers("a")).toEqual(["refuse 2 NO_STANDBY"]);
    lab.loses = null;
    lab.until(() => lab.answers("a").includes("answer 1"), "a goes on");
  });

  it("HA-36 starts when the primary's disk is full and a standby has free space (FC-036)", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.input("b", { kind: "disk", low: true });
    lab.input("a", { kind: "disk", low: true });
    lab.tick(3 * TICKS.failoverTicks);
    expect(lab.view("a").role).toBe("primary");
    lab.input("b", { kind: "disk", low: false });
    lab.until(leads(lab, "b"), "b takes over");
  });

  it("HA-25 is refused if the target is not in sync", () => {
    const lab = new Lab(["a", "b", "c"], { syncMode: "sync" }).found();
    lab.isolate("c");
    lab.tick(2 * TICKS.lostTicks);
    lab.input("a", { kind: "switchover", ticket: 1, target: name("c") });
    expect(lab.answers("a")).toEqual(["refuse 1 NO_STANDBY"]);
  });

  it("HA-25 is accepted by a standby only from its current primary", () => {
    const lab = new Lab(["a", "b"]).found();
    const { log, hard } = lab.state("b");
    const asks = (epoch: number): HaMessage => ({
      kind: "promote",
      epoch: inEpoch(epoch),
      last: { index: log.last, term: hard.term },
      reason: "test",
    });
    lab.message("a", "b", asks(hard.term - 1));
    lab.message("c", "b", asks(hard.term));
    expect(lab.posted("promote_response").map(({ ready }) => ready)).toEqual([false, false]);
    expect(lab.state("b").claim).toBeNull();
  });
});
