import { describe, expect, it } from "vitest";
import {
  at,
  inEpoch,
  name,
  TestCluster,
  TICKS,
} from "../../../../../test/support/cores/ha-standby.ts";
import type { HaMessage } from "../../messages.ts";
import type { HaInput } from "../effects.ts";
import { STAGES, type Stage } from "./stage.ts";

/** For each stage, builds a pair whose node `b` is in that stage. */
const REACHED: Record<Stage, () => TestCluster> = {
  stopped: () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.input("b", { kind: "stop" });
    return cluster;
  },
  connecting: () => {
    const cluster = new TestCluster(["a", "b"]);
    cluster.boot("b", { terms: [1], votedFor: "a" });
    return cluster;
  },
  syncing: () => {
    const cluster = new TestCluster(["a", "b"]);
    cluster.arbiter.outcome = (_, { op }) => (op === "record" ? "failed" : "answered");
    for (const id of cluster.ids) cluster.boot(id);
    cluster.until(() => cluster.state("b").aligned, "b follows");
    return cluster;
  },
  streaming: () => new TestCluster(["a", "b"]).bootstrap(),
  full_sync: () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.crash("b");
    const { applied, hard } = cluster.state("a");
    cluster.input("a", { kind: "compacted", base: { index: applied, term: hard.term } });
    cluster.boot("b", {}, { disk: "b-new" }).completesEffects = false;
    cluster.until(() => cluster.state("b").rejoin !== null, "b needs a snapshot");
    return cluster;
  },
  reconnecting: () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.crash("a");
    cluster.tick(TICKS.contactTicks + 1);
    return cluster;
  },
  promoting: () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.crash("a");
    cluster.until(() => cluster.state("b").claim !== null, "b seeks promotion");
    return cluster;
  },
  promoted: () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.crash("a");
    cluster.until(() => cluster.view("b").isLeader, "b leads");
    return cluster;
  },
  fenced: () => {
    const cluster = REACHED.promoted();
    cluster.input("b", fromA(fence(cluster, 1)));
    return cluster;
  },
  failed: () => {
    const cluster = new TestCluster(["a", "b"]);
    cluster.boot("b", { terms: [1], votedFor: "a", commit: 5 });
    return cluster;
  },
};

const fromA = (body: HaMessage): HaInput => ({ kind: "message", from: name("a"), body });
const epochOf = (cluster: TestCluster, step: number) =>
  inEpoch(Math.max(0, cluster.state("b").hard.term + step));

const fence = (cluster: TestCluster, step: number): HaMessage => ({
  kind: "fence",
  epoch: epochOf(cluster, step),
  candidate: name("a"),
  reason: "test",
});

const heartbeat = (cluster: TestCluster, step: number): HaMessage => ({
  kind: "heartbeat",
  epoch: epochOf(cluster, step),
  at: 1,
  round: 1,
  last: { index: cluster.state("b").log.last, term: cluster.state("b").hard.term },
  commit: cluster.state("b").hard.commit,
  authority: true,
  inSync: false,
  disk: "b-disk",
  table: null,
});

const batch = (cluster: TestCluster, step: number): HaMessage => ({
  kind: "wal_batch",
  epoch: epochOf(cluster, step),
  prev: { index: cluster.state("b").log.last, term: epochOf(cluster, step) },
  entries: [],
  commit: at(0),
});

const order = (force: boolean): HaInput => ({
  kind: "promote",
  ticket: 1,
  force,
  othersStopped: force,
});

const position = { index: at(1), term: inEpoch(1) };

/** The events that are applied to `b` in each stage. */
const EVENTS = {
  tick: () => ({ kind: "tick" }),
  "an event loop stall": () => ({ kind: "stalled" }),
  "a heartbeat of a newer epoch": (cluster) => fromA(heartbeat(cluster, 1)),
  "a heartbeat with a divergent log": (cluster) => {
    const base = { index: at(100), term: inEpoch(0) };
    return fromA({
      ...heartbeat(cluster, 1),
      table: { base, runs: [], last: at(100) },
    } as HaMessage);
  },
  "a heartbeat of an older epoch": (cluster) => fromA(heartbeat(cluster, -1)),
  "entries of a newer epoch": (cluster) => fromA(batch(cluster, 1)),
  "entries of an older epoch": (cluster) => fromA(batch(cluster, -1)),
  "a fence of a newer epoch": (cluster) => fromA(fence(cluster, 1)),
  "a fence of an older epoch": (cluster) => fromA(fence(cluster, -1)),
  "a standby's response from a newer epoch": (cluster) =>
    fromA({
      kind: "wal_ack",
      epoch: epochOf(cluster, 1),
      disk: "a-disk",
      aligned: false,
      received: at(0),
      durable: at(0),
      gapAt: null,
    }),
  "a position query": (cluster) =>
    fromA({ kind: "position_query", epoch: epochOf(cluster, 0), id: 1 }),
  "the old primary hands over": (cluster) => {
    cluster.arbiter.released = true;
    const last = { index: cluster.state("b").log.last, term: cluster.state("b").hard.term };
    return fromA({ kind: "promote", epoch: epochOf(cluster, 0), last, reason: "switchover" });
  },
  "the primary's process is gone": () => ({ kind: "gone", peer: name("a") }),
  "the peer cannot be reached": () => ({ kind: "unreachable", peer: name("a") }),
  "a promote command": () => order(false),
  "a forced promote command": () => order(true),
  "a switchover command": () => ({ kind: "switchover", ticket: 1, target: null }),
  "a failed snapshot transfer": (cluster) => ({
    kind: "copy_failed",
    from: name("a"),
    epoch: epochOf(cluster, 0),
  }),
  "a snapshot": (cluster) => ({
    kind: "copy_received",
    from: name("a"),
    epoch: epochOf(cluster, 0),
    position,
  }),
  "a stale salvage completion": () => ({ kind: "salvaged", id: 9999 }),
  "a stale arbiter response": () => ({ kind: "arbiter", id: 9999, answer: null }),
  "the lease is free": (cluster) => ({
    kind: "lease_seen",
    record: { ...cluster.arbiter.record(), holder: name("a"), held: false },
  }),
  "a stale disk completion": () => ({ kind: "persisted", seq: 0, upTo: at(0) }),
  "a write": () => ({ kind: "propose", proposals: [{ ticket: 2, payload: new Uint8Array(1) }] }),
  "a read": () => ({ kind: "read", ticket: 3 }),
  "a disk that fills up": () => ({ kind: "disk", low: true }),
  "a stop request": () => ({ kind: "stop" }),
} satisfies Record<string, (cluster: TestCluster) => HaInput>;
type Event = keyof typeof EVENTS;

/** For each event, the expected next stage, in the order of `STAGES`. `-` means no change. */
const NEXT: Record<Event, string> = {
  tick: "- - - - - - - - - -",
  "an event loop stall": "- - - - - - - - - -",
  "a heartbeat of a newer epoch": "- syncing - syncing syncing syncing syncing syncing syncing -",
  "a heartbeat with a divergent log":
    "- full_sync - syncing - full_sync full_sync full_sync full_sync full_sync",
  "a heartbeat of an older epoch": "- - - - - - - - - -",
  "entries of a newer epoch": "- syncing - syncing syncing syncing syncing syncing syncing -",
  "entries of an older epoch": "- - - - - - - - - -",
  "a fence of a newer epoch": "- - reconnecting reconnecting - - reconnecting fenced - -",
  "a fence of an older epoch": "- - - - - - - - - -",
  "a standby's response from a newer epoch": "- - - - - - - fenced - -",
  "a position query": "- - - - - - - - - -",
  "the old primary hands over": "- - - promoted - promoted - - - -",
  "the primary's process is gone": "- - reconnecting reconnecting - - promoted - - -",
  "the peer cannot be reached": "- - - - - - - - - -",
  "a promote command": "- promoting - - - - - - promoted -",
  "a forced promote command": "- promoting - - - - - - promoted -",
  "a switchover command": "- - - - - - - - - -",
  "a failed snapshot transfer": "- - - - syncing - - - - -",
  "a snapshot": "- - - - - - - - - -",
  "a stale salvage completion": "- - - - - - - - - -",
  "a stale arbiter response": "- - - - - - - - - -",
  "the lease is free": "- - - - - - - - - -",
  "a stale disk completion": "- - - - - - - - - -",
  "a write": "- - - - - - - - - -",
  "a read": "- - - - - - - - - -",
  "a disk that fills up": "- - - - - - - - - -",
  "a stop request": "- stopped stopped stopped stopped stopped stopped stopped stopped stopped",
};

const STAGE_AFTER = (event: Event, stage: Stage): string => {
  const next = NEXT[event].split(" ")[STAGES.indexOf(stage)] ?? "";
  return next === "-" ? stage : next;
};

describe("the life cycle of a standby, every event in every stage", () => {
  const cells = STAGES.flatMap((stage) =>
    (Object.keys(EVENTS) as Event[]).map((event) => [stage, event] as const),
  );

  it.each(cells)("HA-18 %s: %s", (stage, event) => {
    const cluster = REACHED[stage]();
    expect(cluster.stage("b")).toBe(stage);
    cluster.input("b", (EVENTS[event] as (cluster: TestCluster) => HaInput)(cluster));
    expect(cluster.stage("b")).toBe(STAGE_AFTER(event, stage));
  });
});
