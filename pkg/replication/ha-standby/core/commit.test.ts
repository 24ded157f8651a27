import { describe, expect, it } from "vitest";
import { at, inEpoch, TestCluster, TICKS } from "../../../../test/support/cores/ha-standby.ts";
import type { HaMessage } from "../messages.ts";
import type { Rules } from "./rules.ts";

describe("semi_sync", () => {
  it("HA-7 acknowledges a write that is durable on the primary and received by one in-sync standby", () => {
    const cluster = new TestCluster(["a", "b", "c"]).bootstrap();
    cluster.node("b").autoSync = false;
    cluster.isolate("c");
    cluster.propose("a", 1);
    expect(cluster.responses("a")).toEqual([]);
    cluster.deliver();
    expect(cluster.responses("a")).toEqual(["answer 1"]);
    expect(cluster.node("b").durable.entries).toHaveLength(cluster.node("b").entries.length - 1);
  });

  it("HA-7 does not acknowledge a write before it is durable on the primary", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.node("a").autoSync = false;
    cluster.propose("a", 1);
    cluster.deliver();
    expect(cluster.responses("a")).toEqual([]);
    cluster.sync("a");
    expect(cluster.responses("a")).toEqual(["answer 1"]);
  });

  it("HA-7 acknowledges without a standby only after an empty in-sync set is recorded (FC-102, FC-104)", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.arbiter.outcome = (_, { op }) => (op === "record" ? "failed" : "answered");
    cluster.isolate("b");
    cluster.propose("a", 1);
    cluster.tick(3 * TICKS.lostTicks, ["a"]);
    expect(cluster.responses("a")).toEqual([]);
    cluster.arbiter.outcome = () => "answered";
    cluster.tick(TICKS.heartbeatTicks, ["a"]);
    expect(cluster.arbiter.inSync).toEqual(["a"]);
    expect(cluster.responses("a")).toEqual(["answer 1"]);
    expect(cluster.notes("a")).toContain("degraded");
  });
});

describe("sync", () => {
  const sync = { syncMode: "sync" } as const;

  it("HA-8 acknowledges a write that is durable on every in-sync standby (FC-105)", () => {
    const cluster = new TestCluster(["a", "b", "c"], sync).bootstrap();
    cluster.node("c").autoSync = false;
    cluster.propose("a", 1);
    cluster.deliver();
    expect(cluster.responses("a")).toEqual([]);
    cluster.sync("c");
    cluster.deliver();
    expect(cluster.responses("a")).toEqual(["answer 1"]);
  });

  it("HA-8 refuses writes without effect when there is no standby", () => {
    const cluster = new TestCluster(["a", "b"], sync).bootstrap();
    const { last } = cluster.state("a").log;
    cluster.isolate("b");
    cluster.tick(5 * TICKS.lostTicks);
    cluster.propose("a", 1);
    expect(cluster.responses("a")).toEqual(["refuse 1 NO_STANDBY"]);
    expect(cluster.state("a").log.last).toBe(last);
    expect(cluster.arbiter.inSync).toEqual(["a", "b"]);
  });

  it("HA-8 falls back to writing without a standby once its removal is recorded", () => {
    const cluster = new TestCluster(["a", "b"], {
      ...sync,
      ticks: { ...TICKS, fallbackTicks: 20 },
    }).bootstrap();
    cluster.isolate("b");
    cluster.tick(19);
    cluster.propose("a", 1);
    expect(cluster.arbiter.inSync).toEqual(["a", "b"]);
    cluster.tick(2);
    cluster.propose("a", 2);
    expect(cluster.arbiter.inSync).toEqual(["a"]);
    expect(cluster.responses("a")).toEqual(["refuse 1 NO_STANDBY", "answer 2"]);
  });
});

const wordOf = (
  cluster: TestCluster,
  over: Partial<Extract<HaMessage, { kind: "wal_ack" }>>,
): HaMessage => ({
  kind: "wal_ack",
  epoch: cluster.state("a").hard.term,
  disk: "b-disk",
  aligned: true,
  received: cluster.state("a").log.last,
  durable: cluster.state("a").log.last,
  gapAt: null,
  ...over,
});

describe("a standby's acknowledgement", () => {
  function countsWordOfBefore(rules: Partial<Rules>): boolean {
    const cluster = new TestCluster(["a", "b"], { syncMode: "sync" }, rules).bootstrap();
    cluster.propose("a", 1);
    const before = inEpoch(cluster.state("a").hard.term - 1);
    cluster.message("b", "a", wordOf(cluster, { epoch: before }));
    return cluster.responses("a").includes("answer 1");
  }

  it("HA-9 counts only in its own epoch (FC-107)", () => {
    expect(countsWordOfBefore({})).toBe(false);
    expect(countsWordOfBefore({ isCurrentEpoch: () => true })).toBe(true);
  });

  it("HA-9 is ignored if it exceeds the primary's log", () => {
    const cluster = new TestCluster(["a", "b"], { syncMode: "sync" }).bootstrap();
    cluster.propose("a", 1);
    const beyond = at(cluster.state("a").log.last + 5);
    cluster.message("b", "a", wordOf(cluster, { received: beyond, durable: beyond }));
    expect(cluster.responses("a")).toEqual([]);
  });

  it("HA-24 is forgotten when the standby returns with another disk", () => {
    const cluster = new TestCluster(["a", "b"], { syncMode: "sync" }).bootstrap();
    cluster.propose("a", 1);
    cluster.messages = [];
    const nothing = { aligned: false, received: at(0), durable: at(0) };
    cluster.message("b", "a", wordOf(cluster, { disk: "b-new", ...nothing }));
    expect(cluster.notes("a")).toContain("standby_wiped");
    expect(cluster.view("a").standbys).toMatchObject([{ id: "b", durable: 0, aligned: false }]);
    expect(cluster.responses("a")).toEqual([]);
  });
});

describe("a write that requests more durability than the sync mode", () => {
  const ask = (cluster: TestCluster, ticket: number, durability: "received" | "persisted") =>
    cluster.input("a", {
      kind: "propose",
      proposals: [
        { ticket, payload: new Uint8Array([ticket]), durability },
        { ticket: ticket + 1, payload: new Uint8Array([ticket]) },
      ],
    });

  it("HA-30 waits for a standby without delaying other writes", () => {
    const cluster = new TestCluster(["a", "b"], { syncMode: "async" }).bootstrap();
    cluster.node("b").autoSync = false;
    ask(cluster, 1, "persisted");
    ask(cluster, 3, "received");
    expect(cluster.responses("a")).toEqual(["hold 1", "answer 2", "hold 3", "answer 4"]);
    cluster.tick(TICKS.heartbeatTicks);
    expect(cluster.responses("a")).toEqual(["settle 3"]);
    cluster.sync("b");
    cluster.deliver();
    expect(cluster.effectsOf("a", "settle")).toMatchObject([
      { ticket: 1, durability: "persisted" },
    ]);
  });

  it("HA-30 is refused while no standby is in contact; other writes succeed", () => {
    const cluster = new TestCluster(["a", "b"], { syncMode: "async" }).bootstrap();
    const { last } = cluster.state("a").log;
    cluster.isolate("b");
    cluster.tick(TICKS.contactTicks, ["a"]);
    ask(cluster, 1, "received");
    expect(cluster.responses("a")).toEqual(["refuse 1 NO_STANDBY", "answer 2"]);
    expect(cluster.state("a").log.last).toBe(last + 1);
  });

  it("HA-30 has an unknown outcome if the primary steps down first", () => {
    const cluster = new TestCluster(["a", "b"], { syncMode: "async" }).bootstrap();
    cluster.node("b").autoSync = false;
    ask(cluster, 1, "persisted");
    cluster.deliver();
    cluster.responses("a");
    const epoch = inEpoch(cluster.state("a").hard.term + 5);
    cluster.message("b", "a", { kind: "fence", epoch, reason: "test" } as never);
    cluster.until(() => cluster.state("a").lead === null, "it stepped down");
    expect(cluster.responses("a")).toContain("refuse 1 COMMIT_UNKNOWN");
  });
});

describe("DR-16 acknowledgement by the thread that applies", () => {
  function decide(cluster: TestCluster) {
    const state = cluster.state("a");
    const ready = cluster.node("a").core.acknowledgedOnApply(state, state.hard.commit);
    return ready && [ready.durability, ...ready.batches.flatMap(({ tickets }) => tickets)];
  }

  /** Commits write 1, and write 2 that requests `persisted`, and applies neither. */
  function committed(syncMode: "async" | "semi_sync"): TestCluster {
    const cluster = new TestCluster(["a", "b"], { syncMode }).bootstrap();
    cluster.node("a").completesEffects = false;
    cluster.node("b").autoSync = false;
    cluster.propose("a", 1);
    const proposal = { ticket: 2, payload: new Uint8Array([2]), durability: "persisted" } as const;
    cluster.input("a", { kind: "propose", proposals: [proposal] });
    cluster.deliver();
    return cluster;
  }

  it("covers only writes that have the durability they requested", () => {
    const cluster = committed("semi_sync");
    expect(decide(cluster)).toEqual(["received", 1]);
    cluster.sync("b");
    cluster.deliver();
    expect(decide(cluster)).toEqual(["persisted", 1, 2]);
  });

  it("needs authority", () => {
    const cluster = committed("semi_sync");
    cluster.arbiter.outcome = () => "failed";
    cluster.input("a", { kind: "stalled" });
    expect(decide(cluster)).toBeUndefined();
  });

  it("covers no write that a failover may lose", () => {
    const lagging = committed("async");
    lagging.sync("b");
    lagging.deliver();
    expect(decide(lagging)).toBeUndefined();

    const alone = committed("semi_sync");
    alone.isolate("b");
    alone.propose("a", 3);
    alone.tick(3 * TICKS.lostTicks, ["a"]);
    expect(alone.view("a")).toMatchObject({
      authority: true,
      commitIndex: alone.state("a").log.last,
    });
    expect(decide(alone)).toBeUndefined();
  });
});
