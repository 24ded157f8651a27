import { describe, expect, it } from "vitest";
import { at, inEpoch, name, TestCluster } from "../../../../../test/support/cores/ha-standby.ts";
import type { HaMessage } from "../../messages.ts";

const fence = (epoch: number, candidate: string): HaMessage => ({
  kind: "fence",
  epoch: inEpoch(epoch),
  candidate: name(candidate),
  reason: "test",
});

describe("epochs", () => {
  it("HA-1 an epoch is assigned to one node and never decreases", () => {
    const cluster = new TestCluster(["a", "b", "c"]);
    cluster.boot("a");
    cluster.message("b", "a", fence(5, "b"));
    cluster.message("c", "a", fence(5, "c"));
    cluster.message("c", "a", fence(3, "c"));
    expect(cluster.state("a").hard).toMatchObject({ term: 5, votedFor: "b", epoch: 5 });
    expect(cluster.queued("fence_response").map(({ fenced }) => fenced)).toEqual([
      true,
      false,
      false,
    ]);
  });

  it("HA-1 without an arbiter each node uses its own residue class of epochs", () => {
    const taken = ["a", "b", "c"].map((id) => {
      const cluster = new TestCluster(["a", "b", "c"], { arbiter: "peer" });
      cluster.boot(id, { terms: [7], votedFor: id });
      cluster.input(id, { kind: "promote", ticket: 1, force: true, othersStopped: true });
      cluster.until(() => cluster.stage(id) === "promoted", `${id} leads`);
      return cluster.state(id).hard.term;
    });
    expect(new Set(taken.map((epoch) => epoch % 3)).size).toBe(3);
    expect(Math.min(...taken)).toBeGreaterThan(7);
  });

  it("HA-1 a primary that learns of a newer epoch steps down at once", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.propose("a", 1);
    const { hard } = cluster.state("a");
    cluster.message("b", "a", {
      kind: "wal_ack",
      epoch: inEpoch(hard.term + 1),
      disk: "b-disk",
      aligned: true,
      received: at(2),
      durable: at(2),
      gapAt: null,
    });
    expect(cluster.view("a")).toMatchObject({
      role: "fenced",
      epoch: hard.term + 1,
      isLeader: false,
    });
    expect(cluster.responses("a")).toEqual(["refuse 1 COMMIT_UNKNOWN"]);
  });
});

describe("epoch durability", () => {
  it("HA-2 a fence is answered only when its epoch is durable (FC-084)", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.node("b").autoSync = false;
    cluster.message("a", "b", fence(9, "a"));
    expect(cluster.queued("fence_response")).toEqual([]);
    cluster.sync("b");
    expect(cluster.queued("fence_response")).toMatchObject([{ forEpoch: 9, fenced: true }]);
    expect(cluster.node("b").durable.hard.term).toBe(9);
  });

  it("HA-2 a candidate sends fences only after its epoch is durable", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    const before = cluster.state("b").hard.term;
    cluster.crash("a");
    cluster.node("b").autoSync = false;
    cluster.until(() => cluster.state("b").claim?.stage === "fencing", "b seeks an epoch");
    cluster.messages = [];
    cluster.tick(TICKS_OF_A_HEARTBEAT, ["b"]);
    expect(cluster.queued("fence")).toEqual([]);
    cluster.node("b").autoSync = true;
    cluster.sync("b");
    expect(cluster.state("b").hard.term).toBeGreaterThan(before);
    expect(cluster.node("b").durable.hard.term).toBe(cluster.state("b").hard.term);
  });

  it("HA-2 a position is reported in a new epoch only after the epoch is durable", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    const b = cluster.crash("b");
    const reborn = cluster.restart({ ...b, durable: { ...b.durable, hard: { ...b.hard } } });
    reborn.autoSync = false;
    cluster.message("a", "b", heartbeatOf(cluster, 7));
    expect(cluster.queued("heartbeat_response")).toEqual([]);
    cluster.sync("b");
    expect(cluster.queued("heartbeat_response")).toMatchObject([{ epoch: 7 }]);
  });
});

const TICKS_OF_A_HEARTBEAT = 2;

function heartbeatOf(cluster: TestCluster, epoch: number): HaMessage {
  const { log, hard } = cluster.state("a");
  return {
    kind: "heartbeat",
    epoch: inEpoch(epoch),
    at: 1,
    round: 1,
    last: { index: log.last, term: hard.term },
    commit: hard.commit,
    authority: true,
    inSync: false,
    disk: "b-disk",
    table: null,
  };
}

describe("messages from an older epoch", () => {
  it("HA-3 are rejected, and answered with the newer epoch (FC-088)", () => {
    const cluster = new TestCluster(["a", "b"], { syncMode: "sync" });
    cluster.boot("b", { terms: [4, 4], votedFor: "a" });
    cluster.boot("a", { terms: [3] });
    cluster.message("a", "b", heartbeatOf(cluster, 3));
    const entry = { index: at(3), term: inEpoch(3), kind: "command", payload: new Uint8Array(1) };
    const prev = { index: at(2), term: inEpoch(4) };
    const stale = { kind: "wal_batch", epoch: inEpoch(3), prev, commit: at(3) } as const;
    cluster.message("a", "b", { ...stale, entries: [{ ...entry, kind: "command" }] });
    expect(cluster.queued("heartbeat_response")).toMatchObject([{ epoch: 4, leasePromise: false }]);
    expect(cluster.queued("wal_ack")).toMatchObject([{ epoch: 4, aligned: false }]);
    expect(cluster.state("b")).toMatchObject({ follow: null, hard: { commit: 0 } });
    expect(cluster.terms("b")).toEqual([4, 4]);
  });

  it("HA-3 a fence at or below the current epoch changes nothing (FC-089)", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    const { hard } = cluster.state("a");
    for (const epoch of [hard.term - 1, hard.term]) cluster.message("b", "a", fence(epoch, "b"));
    expect(cluster.queued("fence_response").map((one) => [one.fenced, one.epoch])).toEqual([
      [false, hard.term],
      [false, hard.term],
    ]);
    expect(cluster.view("a")).toMatchObject({ role: "primary", isLeader: true });
  });
});
