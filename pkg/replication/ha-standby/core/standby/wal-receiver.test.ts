import { describe, expect, it } from "vitest";
import {
  at,
  inEpoch,
  name,
  TestCluster,
  TICKS,
} from "../../../../../test/support/cores/ha-standby.ts";
import type { Entry } from "../../../ports/index.ts";
import type { HaMessage } from "../../messages.ts";
import type { Rules } from "../rules.ts";

/** A standby that is caught up with its primary. The primary sends nothing further on its own. */
function follower(rules: Partial<Rules> = {}): TestCluster {
  const cluster = new TestCluster(["a", "b"], {}, rules).bootstrap();
  cluster.propose("a", 1, 2);
  cluster.deliver();
  cluster.tick(TICKS.heartbeatTicks);
  cluster.node("b").effects = [];
  return cluster;
}

/** Entries `from` to `upTo` as the primary would send them. */
function batch(cluster: TestCluster, from: number, upTo: number, prevTerm?: number): HaMessage {
  const { term } = cluster.state("a").hard;
  const entries = Array.from({ length: upTo - from + 1 }, (_, offset): Entry => {
    const index = at(from + offset);
    return { index, term, kind: "command", payload: new Uint8Array([index]) };
  });
  const prev = { index: at(from - 1), term: inEpoch(prevTerm ?? term) };
  return { kind: "wal_batch", epoch: term, prev, entries, commit: cluster.state("a").hard.commit };
}

const acks = (cluster: TestCluster) => {
  const queued = cluster.queued("wal_ack");
  cluster.messages = [];
  return queued.map(({ received, durable, gapAt }) => ({ received, durable, gapAt }));
};

describe("the WAL stream", () => {
  it("HA-12 starts at the standby's durable index", () => {
    const cluster = follower();
    const durable = cluster.state("b").log.last;
    cluster.node("b").autoSync = false;
    cluster.propose("a", 3, 4);
    cluster.deliver();
    expect(cluster.view("a").standbys[0]).toMatchObject({ received: durable + 2, durable });
    cluster.restart(cluster.crash("b"));
    const sent = () => cluster.queued("wal_batch").find(({ prev }) => prev.index === durable);
    for (let tick = 0; tick < 10 && sent() === undefined; tick += 1) {
      cluster.input("a", { kind: "tick" });
      const heartbeats = cluster.messages;
      cluster.messages = [];
      for (const { to, body } of heartbeats) if (to === "b") cluster.message("a", "b", body);
      const answers = cluster.messages;
      cluster.messages = [];
      for (const { to, body } of answers) if (to === "a") cluster.message("b", "a", body);
    }
    expect(sent()?.entries.map(({ index }) => index)).toEqual([durable + 1, durable + 2]);
  });

  it("HA-12 every acknowledgement carries the standby's actual positions (FC-094)", () => {
    const cluster = follower();
    const { last } = cluster.state("b").log;
    cluster.message("a", "b", batch(cluster, last - 1, last));
    cluster.message("a", "b", batch(cluster, last, last));
    const here = { received: last, durable: last, gapAt: null };
    expect(acks(cluster)).toEqual([here, here]);
    expect(cluster.state("b").log.last).toBe(last);
  });

  it("HA-12 received entries are not reported as durable (FC-105)", () => {
    const cluster = follower();
    const { last } = cluster.state("b").log;
    cluster.node("b").autoSync = false;
    cluster.message("a", "b", batch(cluster, last + 1, last + 1));
    expect(acks(cluster)).toEqual([{ received: last + 1, durable: last, gapAt: null }]);
  });

  it("HA-12 no position is reported in a later epoch before the logs are compared", () => {
    const cluster = follower();
    const { last } = cluster.state("b").log;
    const late = batch(cluster, last, last);
    const epoch = inEpoch(9);
    cluster.message("a", "b", { kind: "fence", epoch, candidate: name("a"), reason: "test" });
    cluster.message("a", "b", late);
    const nothing = { epoch, aligned: false, received: 0, durable: 0 };
    expect(cluster.queued("wal_ack")).toMatchObject([nothing]);
  });
});

describe("incoming batches", () => {
  it("HA-13 an out-of-order batch is buffered until the gap is filled (FC-093)", () => {
    const cluster = follower();
    const { last } = cluster.state("b").log;
    cluster.message("a", "b", batch(cluster, last + 2, last + 2));
    expect(acks(cluster)).toEqual([{ received: last, durable: last, gapAt: last + 1 }]);
    expect(cluster.node("b").entries.at(-1)?.index).toBe(last);
    cluster.message("a", "b", batch(cluster, last + 1, last + 1));
    expect(cluster.node("b").entries.at(-1)?.index).toBe(last + 2);
    expect(acks(cluster).at(-1)).toEqual({ received: last + 2, durable: last + 2, gapAt: null });
  });

  it("HA-13 the buffer is bounded, and the primary resends the rest", () => {
    const cluster = follower();
    const { last } = cluster.state("b").log;
    for (let from = last + 2; from < last + 40; from += 1) {
      cluster.message("a", "b", batch(cluster, from, from));
    }
    expect(cluster.state("b").early).toHaveLength(16);
    expect(cluster.state("b").log.last).toBe(last);
  });

  it("HA-13 lost entries are resent", () => {
    const cluster = follower();
    cluster.dropKind = "wal_batch";
    cluster.propose("a", 3, 4);
    cluster.deliver();
    cluster.dropKind = null;
    cluster.until(() => cluster.responses("a").includes("answer 4"), "the lost entries come again");
    expect(cluster.node("b").entries).toEqual(cluster.node("a").entries);
  });

  function takesWhatDoesNotFit(rules: Partial<Rules>): boolean {
    const cluster = follower(rules);
    const { last } = cluster.state("b").log;
    cluster.message("a", "b", batch(cluster, last + 1, last + 1, 0));
    return cluster.state("b").log.last > last;
  }

  it("HA-13 a batch is rejected if the preceding entry has another epoch", () => {
    expect(takesWhatDoesNotFit({})).toBe(false);
    expect(takesWhatDoesNotFit({ logMatches: () => true })).toBe(true);
  });

  it("HA-13 a batch with a gap, or with entries above its primary's epoch, is ignored", () => {
    const cluster = follower();
    const { last } = cluster.state("b").log;
    const sound = batch(cluster, last + 1, last + 2);
    if (sound.kind !== "wal_batch") throw new Error("a batch is made");
    const [first, second] = sound.entries as [Entry, Entry];
    cluster.message("a", "b", { ...sound, entries: [second] });
    cluster.message("a", "b", { ...sound, entries: [{ ...first, term: inEpoch(99) }] });
    expect(cluster.state("b").log.last).toBe(last);
    expect(cluster.notes("b")).toEqual(["message_refused", "message_refused"]);
  });
});

describe("apply on a standby", () => {
  it("HA-14 covers only committed, durable entries, one apply at a time", () => {
    const cluster = follower();
    const { last } = cluster.state("b").log;
    Object.assign(cluster.node("b"), { autoSync: false, completesEffects: false });
    const message = { ...batch(cluster, last + 1, last + 3), commit: at(last + 90) } as HaMessage;
    cluster.message("a", "b", message);
    expect([cluster.state("b").hard.commit, cluster.effectsOf("b", "apply")]).toEqual([last, []]);
    cluster.sync("b");
    expect(cluster.state("b").hard.commit).toBe(last + 3);
    expect(cluster.effectsOf("b", "apply")).toEqual([{ kind: "apply", upTo: last + 3 }]);
    cluster.message("a", "b", {
      ...batch(cluster, last + 4, last + 4),
      commit: at(last + 4),
    } as HaMessage);
    cluster.sync("b");
    expect(cluster.effectsOf("b", "apply")).toHaveLength(1);
    const { term } = cluster.state("a").hard;
    cluster.input("b", { kind: "applied", upTo: { index: at(last + 3), term } });
    expect(cluster.effectsOf("b", "apply").at(-1)).toEqual({ kind: "apply", upTo: last + 4 });
  });

  it("HA-14 never passes the primary's commit index", () => {
    const cluster = follower();
    const { last } = cluster.state("b").log;
    cluster.message("a", "b", batch(cluster, last + 1, last + 2));
    expect(cluster.state("b")).toMatchObject({ durable: last + 2, applied: last });
  });
});

describe("a full log", () => {
  it("HA-26 refuses the newest entries without any effect (FC-017)", () => {
    const cluster = follower();
    const { last } = cluster.state("a").log;
    cluster.responses("a");
    cluster.node("a").isFull = true;
    cluster.propose("a", 3);
    expect(cluster.responses("a")).toEqual(["refuse 3 OVERLOADED"]);
    expect(cluster.state("a")).toMatchObject({ log: { last }, space: { logFull: true } });
    cluster.node("a").isFull = false;
    cluster.input("a", { kind: "disk", low: false });
    cluster.propose("a", 4);
    cluster.tick(2 * TICKS.heartbeatTicks);
    expect(cluster.responses("a")).toEqual(["answer 4"]);
    expect(cluster.node("b").entries).toEqual(cluster.node("a").entries);
  });

  it("HA-26 a standby does not report refused entries as received", () => {
    const cluster = follower();
    const { last } = cluster.state("b").log;
    cluster.responses("a");
    cluster.node("b").isFull = true;
    cluster.propose("a", 3);
    cluster.deliver();
    expect(cluster.view("a").standbys[0]).toMatchObject({ received: last, durable: last });
    expect(cluster.responses("a")).toEqual([]);
    cluster.node("b").isFull = false;
    cluster.until(() => cluster.responses("a").includes("answer 3"), "the entry is sent again");
  });
});
