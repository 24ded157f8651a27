import { describe, expect, it } from "vitest";
import { inEpoch, name, TestCluster, TICKS } from "../../../../../test/support/cores/ha-standby.ts";
import type { HaMessage } from "../../messages.ts";
import type { Rules } from "../rules.ts";

const LONG = 100;
const leads = (cluster: TestCluster, id: string) => () => cluster.view(id).isLeader;

describe("bootstrap", () => {
  /** The node is configured as primary, but has stored another node's epoch. The arbiter is empty. */
  function followsConfiguredRole(rules: Partial<Rules>): boolean {
    const cluster = new TestCluster(["a", "b"], {}, rules);
    cluster.boot("a");
    cluster.tick(1);
    const fence = { epoch: inEpoch(3), candidate: name("b"), reason: "test" };
    cluster.message("b", "a", { kind: "fence", ...fence });
    cluster.tick(LONG);
    return cluster.view("a").role === "primary";
  }

  it("HA-17 an event loop stall does not make the first primary wait for the failover timeout", () => {
    const cluster = new TestCluster(["a", "b"], { ticks: { ...TICKS, failoverTicks: 10 * LONG } });
    for (const id of ["a", "b"]) cluster.boot(id);
    cluster.input("a", { kind: "stalled" });
    cluster.tick(LONG);
    expect(cluster.view("a").isLeader).toBe(true);
  });

  it("HA-17 the configured role does not override a stored epoch", () => {
    expect(followsConfiguredRole({})).toBe(false);
    expect(followsConfiguredRole({ startsAsPrimary: (configured) => configured })).toBe(true);
  });

  it.each(["a", "b"])("HA-49 an empty arbiter founds no pair in an epoch of %s", (votedFor) => {
    const cluster = new TestCluster(["a", "b"]);
    cluster.boot("a", { terms: [1, 3], votedFor });
    cluster.tick(LONG);
    expect(cluster.view("a").role).toBe(votedFor === "a" ? "standby" : "fenced");
  });

  it("HA-17 needs a response from every node when there is no arbiter (FC-096)", () => {
    const cluster = new TestCluster(["a", "b", "c"], { arbiter: "peer" });
    cluster.boot("a");
    cluster.boot("b");
    cluster.tick(LONG);
    expect(cluster.view("a").role).toBe("standby");
    cluster.boot("c");
    cluster.until(leads(cluster, "a"), "a bootstraps");
  });

  it("HA-17 a node configured as standby does not bootstrap", () => {
    const cluster = new TestCluster(["a", "b"]);
    cluster.boot("b");
    cluster.tick(LONG);
    expect(cluster.view("b")).toMatchObject({ role: "standby", epoch: 0 });
  });
});

describe("a promotion", () => {
  it("HA-18 queries positions, persists the epoch, fences, acquires the lease, and only then serves", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.crash("a");
    cluster.until(leads(cluster, "b"), "b takes over");
    const steps = cluster.node("b").effects.flatMap((one): string[] => {
      if (one.kind === "ask_arbiter") return [one.request.op];
      if (one.kind === "send" && one.body.kind === "fence") return ["fence"];
      if (one.kind === "persist") return [one.entries.length > 0 ? "first entry" : "epoch"];
      return one.kind === "note" && one.event === "primary_ready" ? ["serves"] : [];
    });
    const order = ["read", "epoch", "fence", "acquire", "first entry", "serves"];
    expect([...new Set(steps)].filter((step) => order.includes(step))).toEqual(order);
  });

  it("HA-38 waits for an operator while automatic failover is paused", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.input("b", { kind: "pause", on: true });
    cluster.crash("a");
    cluster.until(() => cluster.notes("b").includes("claim_failed"), "b tries");
    cluster.tick(LONG);
    expect(cluster.view("b").isLeader).toBe(false);
    cluster.input("b", { kind: "promote", ticket: 5, force: false, othersStopped: false });
    cluster.until(leads(cluster, "b"), "the command completes");
  });

  it("HA-38 proceeds automatically when the pause ends", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.input("b", { kind: "pause", on: true });
    cluster.crash("a");
    cluster.tick(LONG);
    cluster.input("b", { kind: "pause", on: false });
    cluster.until(leads(cluster, "b"), "b takes over");
  });

  it("HA-18 leaves a standby if the arbiter does not respond", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.crash("a");
    cluster.arbiter.outcome = (_, { op }) => (op === "acquire" ? "failed" : "answered");
    cluster.until(() => cluster.notes("b").includes("claim_failed"), "the promotion attempt fails");
    expect(cluster.view("b")).toMatchObject({ role: "standby", isLeader: false });
    cluster.arbiter.outcome = () => "answered";
    cluster.until(leads(cluster, "b"), "the next attempt succeeds");
  });

  it("HA-18 leaves a standby after a crash, even if the lease was granted (FC-099)", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.crash("a");
    cluster.arbiter.outcome = (_, { op }) => (op === "acquire" ? "response lost" : "answered");
    cluster.until(() => cluster.state("b").claim?.stage === "acquiring", "b asks for the lease");
    expect(cluster.arbiter.holder).toBe("b");
    cluster.restart(cluster.crash("b"));
    expect(cluster.view("b")).toMatchObject({ role: "standby", isLeader: false });
    cluster.arbiter.outcome = () => "answered";
    const { epoch } = cluster.arbiter;
    cluster.until(leads(cluster, "b"), "it takes back the granted role");
    expect(cluster.state("b").hard.term).toBeGreaterThan(epoch);
  });
});

describe("a standby is promoted automatically only if", () => {
  it("HA-19 it has heard from its primary since it started (FC-095)", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.crash("a");
    cluster.restart(cluster.crash("b"));
    cluster.tick(LONG);
    expect(cluster.view("b").role).not.toBe("primary");
  });

  it("HA-19 it was reported in sync and has all entries known to be committed (FC-106)", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.dropKind = "wal_batch";
    cluster.propose("a", 1);
    cluster.deliver();
    const { follow } = cluster.state("b");
    cluster.message("a", "b", {
      kind: "heartbeat",
      epoch: cluster.state("a").hard.term,
      at: 1,
      round: 1,
      last: { index: cluster.state("a").log.last, term: cluster.state("a").hard.term },
      commit: cluster.state("a").log.last,
      authority: true,
      inSync: true,
      disk: "b-disk",
      table: null,
    });
    expect(follow?.reportedInSync).toBe(true);
    cluster.crash("a");
    cluster.tick(LONG);
    expect(cluster.view("b").role).not.toBe("primary");
  });

  /** An `async` pair whose standby knows of a write that it never received. */
  function behind(change: Parameters<TestCluster["options"]>[1] = {}): TestCluster {
    const cluster = new TestCluster(["a", "b"], { syncMode: "async", ...change }).bootstrap();
    cluster.dropKind = "wal_batch";
    cluster.propose("a", 1);
    cluster.until(
      () => (cluster.state("b").follow?.commit ?? 0) > cluster.state("b").log.last,
      "b hears of it",
    );
    return cluster;
  }

  it("HA-19 in async mode it may lack writes from after it joined the in-sync set", () => {
    const cluster = behind();
    cluster.crash("a");
    cluster.until(leads(cluster, "b"), "b takes over");
  });

  it("HA-19 in async mode it must have the writes from before it joined", () => {
    const cluster = behind();
    cluster.restart(cluster.crash("b"));
    cluster.until(
      () => cluster.state("b").follow?.reportedInSync === true,
      "b is reported in sync",
    );
    cluster.crash("a");
    cluster.tick(LONG);
    expect(cluster.view("b").role).not.toBe("primary");
  });

  it("HA-19 a manual promotion still needs force if the standby knows of missing writes", () => {
    const cluster = behind({ autoFailover: false });
    cluster.crash("a");
    cluster.tick(LONG);
    cluster.input("b", { kind: "promote", ticket: 2, force: false, othersStopped: false });
    cluster.tick(LONG);
    expect(cluster.responses("b")).toEqual(["refuse 2 CONFLICT"]);
  });

  it("HA-19 it is in the arbiter's in-sync set", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.crash("a");
    cluster.arbiter.inSync = [name("a")];
    cluster.tick(LONG);
    expect(cluster.view("b").role).not.toBe("primary");
    cluster.arbiter.inSync = [name("a"), name("b")];
    cluster.until(leads(cluster, "b"), "b is in the in-sync set");
  });
});

describe("the old primary", () => {
  /**
   * The primary's lease has expired, and it is partitioned from `b`, whose promise it still holds.
   */
  function leadsBesideOldPrimary(rules: Partial<Rules>): boolean {
    const cluster = new TestCluster(["a", "b"], {}, rules).bootstrap();
    cluster.arbiter.outcome = (from) => (from === "a" ? "failed" : "answered");
    cluster.tick(2 * TICKS.ttlTicks);
    cluster.isolate("a");
    cluster.input("b", { kind: "gone", peer: name("a") });
    for (let tick = 0; tick < LONG; tick += 1) {
      cluster.tick();
      if (cluster.view("b").isLeader) return cluster.view("a").authority;
    }
    throw new Error("b never took over");
  }

  it("HA-20 is not replaced while a standby's promise to it is valid (FC-084)", () => {
    expect(leadsBesideOldPrimary({})).toBe(false);
    expect(leadsBesideOldPrimary({ hasPromiseExpired: () => true })).toBe(true);
  });

  it("HA-20 is replaced as soon as the promise expires if its process is down", () => {
    const ticksUntil = (isGone: boolean) => {
      const cluster = new TestCluster(["a", "b"]).bootstrap();
      cluster.crash("a");
      const { now } = cluster.state("b");
      if (isGone) cluster.input("b", { kind: "gone", peer: name("a") });
      cluster.until(leads(cluster, "b"), "b takes over");
      return cluster.state("b").now - now;
    };
    expect(ticksUntil(true)).toBeLessThanOrEqual(TICKS.ttlTicks + 2);
    expect(ticksUntil(true)).toBeLessThan(ticksUntil(false));
  });

  it.each([
    ["states a longer lease", 900, 90],
    ["states a shorter lease", 10, TICKS.ttlTicks],
    ["does not state its lease", undefined, 60],
  ])("HA-45 gets a sufficient promise if it %s", (_name, promiseMs, expected) => {
    const ticks = { ...TICKS, contactTicks: 60, lostTicks: 60, failoverTicks: 60 };
    const cluster = new TestCluster(["a", "b"], { ticks }).bootstrap();
    cluster.input("a", { kind: "stalled" });
    const heartbeat = cluster.messages.find(({ body }) => body.kind === "heartbeat")?.body;
    const body = { ...heartbeat, promiseMs } as HaMessage;
    cluster.input("b", { kind: "message", from: name("a"), body });
    const { now, promiseUntil } = cluster.state("b");
    expect(promiseUntil - now).toBe(expected + 1);
  });

  it("HA-20 is protected by a full promise period after a standby restarts", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    const { now, promiseUntil } = cluster.restart(cluster.crash("b")).state;
    expect(promiseUntil - now).toBe(TICKS.ttlTicks + 1);
  });
});

describe("with several standbys", () => {
  it("HA-21 in semi_sync mode all other in-sync standbys must respond", () => {
    const cluster = new TestCluster(["a", "b", "c"]).bootstrap();
    cluster.crash("a");
    const c = cluster.crash("c");
    cluster.tick(LONG);
    expect(cluster.view("b").role).not.toBe("primary");
    cluster.restart(c);
    cluster.until(
      () => cluster.view("b").isLeader || cluster.view("c").isLeader,
      "the nodes are in contact",
    );
  });

  it("HA-21 a candidate yields to a responding node with a newer log (FC-090)", () => {
    const cluster = new TestCluster(["a", "b", "c"]).bootstrap();
    cluster.isolate("b");
    cluster.propose("a", 1);
    cluster.deliver();
    expect(cluster.responses("a")).toEqual(["answer 1"]);
    cluster.crash("a");
    cluster.cut.clear();
    cluster.until(
      () => cluster.view("b").isLeader || cluster.view("c").isLeader,
      "one of them takes over",
    );
    expect(cluster.view("c").isLeader).toBe(true);
  });

  it("HA-21 in sync mode an in-sync standby needs no other standby", () => {
    const cluster = new TestCluster(["a", "b", "c"], { syncMode: "sync" }).bootstrap();
    cluster.crash("a");
    cluster.crash("c");
    cluster.until(leads(cluster, "b"), "b takes over");
  });

  it("HA-21 fences from failing candidates do not delay a promotion forever", () => {
    const cluster = new TestCluster(["a", "b", "c"]).bootstrap();
    cluster.crash("a");
    cluster.crash("c");
    cluster.node("b").state = { ...cluster.state("b"), backoffCount: 4 };
    for (let epoch = 50; epoch < 60; epoch += 1) {
      cluster.tick(2 * TICKS.failoverTicks);
      const fence = { epoch: inEpoch(epoch), candidate: name("c"), reason: "test" };
      cluster.message("c", "b", { kind: "fence", ...fence });
    }
    expect(cluster.notes("b")).toContain("claim_started");
  });

  it("HA-21 in sync mode a candidate yields to a node with entries of a later epoch", () => {
    const ticks = { ...TICKS, fallbackTicks: 0 };
    const cluster = new TestCluster(["a", "b", "c"], {
      arbiter: "peer",
      syncMode: "sync",
      ticks,
    }).bootstrap();
    const order = { kind: "promote", ticket: 7, force: false, othersStopped: true } as const;
    cluster.crash("a");
    cluster.tick(TICKS.failoverTicks);
    cluster.dropKind = "heartbeat";
    cluster.input("b", order);
    cluster.until(leads(cluster, "b"), "b takes over, and c does not hear of it");
    cluster.propose("b", 1);
    cluster.deliver();
    expect(cluster.responses("b")).toContain("answer 1");
    cluster.restart(cluster.crash("b"));
    cluster.input("c", order);
    cluster.tick(LONG);
    expect(cluster.responses("c")).toEqual(["refuse 7 CONFLICT"]);
    expect(cluster.view("c").role).not.toBe("primary");
  });
});

describe("eligibility", () => {
  it("HA-22 the last lease holder takes its role back in a new epoch", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    const { term } = cluster.state("a").hard;
    cluster.restart(cluster.crash("a"));
    cluster.until(leads(cluster, "a"), "a is back");
    expect(cluster.state("a").hard.term).toBeGreaterThan(term);
  });

  it("HA-22 the newest log takes over when all nodes respond and none has a primary", () => {
    const cluster = new TestCluster(["a", "b", "c"]);
    Object.assign(cluster.arbiter, { epoch: 2, holder: name("c"), inSync: [name("b"), name("c")] });
    cluster.boot("a", { terms: [1, 1], epoch: 1, votedFor: "c" });
    cluster.boot("b", { terms: [1, 1, 2], epoch: 2, votedFor: "c" });
    cluster.tick(LONG);
    expect([cluster.view("a").role, cluster.view("b").role]).not.toContain("primary");
    cluster.boot("c");
    cluster.until(leads(cluster, "b"), "b has the newest log");
  });
});

describe("a forced promotion", () => {
  const order = (cluster: TestCluster, id: string, force: boolean, othersStopped = false) =>
    cluster.input(id, { kind: "promote", ticket: 7, force, othersStopped });

  it("HA-22 accepts data loss; without force an out-of-sync node stays standby", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.isolate("b");
    cluster.propose("a", 1);
    cluster.tick(2 * TICKS.lostTicks);
    expect(cluster.responses("a")).toEqual(["answer 1"]);
    cluster.crash("a");
    order(cluster, "b", false);
    cluster.tick(LONG);
    expect(cluster.responses("b")).toEqual(["refuse 7 CONFLICT"]);
    order(cluster, "b", true);
    cluster.until(leads(cluster, "b"), "b is forced");
    expect(cluster.responses("b")).toContain("done 7");
  });

  it("HA-22 creates no second primary while the first has its standbys' promises", () => {
    const cluster = new TestCluster(["a", "b", "c"], { syncMode: "sync" }).bootstrap();
    cluster.isolate("c");
    cluster.tick(2 * TICKS.lostTicks);
    expect(cluster.arbiter.inSync).toEqual(["a", "b"]);
    cluster.arbiter.outcome = (from) => (from === "c" ? "answered" : "failed");
    cluster.tick(2 * TICKS.ttlTicks);
    order(cluster, "c", true);
    cluster.tick(LONG);
    expect(cluster.view("a").isLeader).toBe(true);
    expect(cluster.view("c").role).not.toBe("primary");
    expect(cluster.responses("c")).toEqual(["refuse 7 CONFLICT"]);
    cluster.crash("a");
    cluster.crash("b");
    order(cluster, "c", true, true);
    cluster.until(leads(cluster, "c"), "an operator confirms that the others are stopped");
  });

  it("HA-22 needs the operator to confirm that the others are stopped when there is no arbiter", () => {
    const cluster = new TestCluster(["a", "b"], { arbiter: "peer" }).bootstrap();
    cluster.restart(cluster.crash("b"));
    cluster.crash("a");
    order(cluster, "b", true);
    cluster.tick(LONG);
    expect(cluster.responses("b")).toEqual(["refuse 7 CONFLICT"]);
    order(cluster, "b", true, true);
    cluster.until(leads(cluster, "b"), "b is forced");
  });
});

describe("without an arbiter", () => {
  it("HA-22 the last primary does not return if another node took over after its position response", () => {
    const cluster = new TestCluster(["a", "b"], { arbiter: "peer" }).bootstrap();
    cluster.dropKind = "promote";
    cluster.input("a", { kind: "switchover", ticket: 1, target: null });
    cluster.until(() => cluster.view("a").role !== "primary", "a has handed over");
    cluster.dropKind = null;
    while (cluster.state("a").claim === null) cluster.input("a", { kind: "tick" });
    const [query] = cluster.queued("position_query");
    if (query === undefined) throw new Error("a asks before it takes its role back");
    cluster.messages = [];
    cluster.message("a", "b", query);
    const [answer] = cluster.queued("position_answer");
    if (answer === undefined) throw new Error("b answers");
    const { log, hard } = cluster.state("a");
    const last = { index: log.last, term: hard.term };
    cluster.message("a", "b", { kind: "promote", epoch: hard.term, last, reason: "switchover" });
    cluster.propose("b", 2);
    expect(cluster.responses("b")).toEqual(["answer 2"]);
    cluster.messages = [];
    cluster.message("b", "a", answer);
    cluster.tick(LONG);
    const written = (id: string) =>
      cluster.node(id).entries.some(({ payload }) => payload[0] === 2);
    expect([written("a"), written("b")]).toEqual([true, true]);
  });

  it("HA-22 a forced primary outranks epochs that it never saw, and keeps its writes", () => {
    const cluster = new TestCluster(["a", "b"], { arbiter: "peer" }).bootstrap();
    const a = cluster.crash("a");
    cluster.restart(cluster.crash("b"));
    cluster.input("b", { kind: "promote", ticket: 1, force: true, othersStopped: true });
    cluster.until(leads(cluster, "b"), "b is forced");
    cluster.propose("b", 2);
    expect(cluster.responses("b")).toEqual(["done 1", "answer 2"]);
    const { last } = cluster.state("b").log;
    const hard = { ...a.durable.hard, term: inEpoch(41), votedFor: name("a"), epoch: 41 };
    cluster.restart({ ...a, durable: { ...a.durable, hard } });
    cluster.until(() => cluster.stage("a") === "streaming", "a follows");
    expect(cluster.view("b")).toMatchObject({ role: "primary" });
    expect(cluster.node("b").entries.filter(({ index }) => index <= last)).toHaveLength(last);
  });

  it("HA-22 the last primary does not return while another node knows a newer epoch", () => {
    const cluster = new TestCluster(["a", "b"], { arbiter: "peer" }).bootstrap();
    const epoch = cluster.state("a").hard.term + 1;
    const [a, b] = [cluster.crash("a"), cluster.crash("b")];
    const hard = { ...b.durable.hard, term: inEpoch(epoch), votedFor: name("b"), epoch };
    cluster.restart({ ...b, durable: { hard, entries: b.durable.entries.slice(0, -1) } });
    cluster.restart(a);
    cluster.until(leads(cluster, "a"), "a has the newest log");
  });
});

describe("a switchover", () => {
  it("HA-25 swaps the roles without losing an acknowledged write (FC-097)", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.propose("a", 1);
    cluster.input("a", { kind: "switchover", ticket: 2, target: null });
    cluster.propose("a", 3);
    cluster.until(leads(cluster, "b"), "b takes over");
    expect(cluster.responses("a")).toEqual(["refuse 3 NO_LEADER", "answer 1", "done 2"]);
    cluster.until(() => cluster.stage("a") === "streaming", "a is standby");
    expect(cluster.node("b").entries).toEqual(cluster.node("a").entries);
    expect(cluster.arbiter.requests("release")).toMatchObject([{ from: "a" }]);
    expect(cluster.state("b").now).toBeLessThan(LONG);
  });

  it("HA-25 times out if the standby does not catch up, and the primary resumes", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.dropKind = "wal_batch";
    cluster.propose("a", 1);
    cluster.input("a", { kind: "switchover", ticket: 2, target: name("b") });
    cluster.tick(TICKS.switchoverTicks + 1);
    expect(cluster.responses("a")).toEqual(["refuse 2 NO_STANDBY"]);
    cluster.dropKind = null;
    cluster.until(() => cluster.responses("a").includes("answer 1"), "a goes on");
  });

  it("HA-36 starts when the primary's disk is full and a standby has free space (FC-036)", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.input("b", { kind: "disk", low: true });
    cluster.input("a", { kind: "disk", low: true });
    cluster.tick(3 * TICKS.failoverTicks);
    expect(cluster.view("a")).toMatchObject({ role: "primary", state: "read_only", refusal: null });
    cluster.input("b", { kind: "disk", low: false });
    cluster.until(leads(cluster, "b"), "b takes over");
  });

  it("HA-25 is refused if the target is not in sync", () => {
    const cluster = new TestCluster(["a", "b", "c"], { syncMode: "sync" }).bootstrap();
    cluster.isolate("c");
    cluster.tick(2 * TICKS.lostTicks);
    cluster.input("a", { kind: "switchover", ticket: 1, target: name("c") });
    expect(cluster.responses("a")).toEqual(["refuse 1 NO_STANDBY"]);
  });

  it("HA-25 is accepted by a standby only from its current primary", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    const { log, hard } = cluster.state("b");
    const asks = (epoch: number): HaMessage => ({
      kind: "promote",
      epoch: inEpoch(epoch),
      last: { index: log.last, term: hard.term },
      reason: "test",
    });
    cluster.message("a", "b", asks(hard.term - 1));
    cluster.message("c", "b", asks(hard.term));
    expect(cluster.queued("promote_response").map(({ ready }) => ready)).toEqual([false, false]);
    expect(cluster.state("b").claim).toBeNull();
  });
});
