import { describe, expect, it } from "vitest";
import {
  at,
  type Disk,
  inEpoch,
  name,
  TestCluster,
  TICKS,
} from "../../../../../test/support/cores/ha-standby.ts";
import type { HaEffect } from "../effects.ts";
import { DEFAULT_HA_LIMITS } from "../options.ts";

/** `b` leads epoch 3 on top of entries of epoch 1; `a` restarts with its old disk. */
function comesBack(primary: Disk, returning: Disk, completesEffects = true): TestCluster {
  const cluster = new TestCluster(["a", "b"]);
  const epoch = primary.epoch ?? 2;
  Object.assign(cluster.arbiter, { epoch, holder: name("b"), inSync: [name("b")] });
  cluster.boot("b", { ...primary, epoch, votedFor: "b" });
  cluster.until(() => cluster.view("b").isLeader, "b takes its role back");
  cluster.boot("a", { epoch: 1, votedFor: "a", ...returning });
  cluster.node("a").completesEffects = completesEffects;
  return cluster;
}

const kinds = (effects: readonly HaEffect[]) => effects.map(({ kind }) => kind);
const cuts = (cluster: TestCluster) =>
  cluster.effectsOf("a", "persist").filter((one) => one.truncateFrom !== undefined);

describe("a divergent log tail", () => {
  it("HA-15 is saved to a salvage file before it is truncated (FC-091)", () => {
    const cluster = comesBack({ terms: [1, 1] }, { terms: [1, 1, 1, 1], commit: 1 }, false);
    cluster.until(() => cluster.effectsOf("a", "salvage").length > 0, "a salvages its tail");
    const [salvage] = cluster.effectsOf("a", "salvage");
    expect(salvage).toMatchObject({ from: 3, upTo: 4, state: false, primary: "b" });
    cluster.tick(20);
    expect(cuts(cluster)).toEqual([]);
    expect(cluster.terms("a")).toEqual([1, 1, 1, 1]);
    const next = cluster.input("a", { kind: "salvaged", id: salvage?.id ?? 0 });
    expect(kinds(next)).toContain("persist");
    expect(cuts(cluster)).toMatchObject([{ truncateFrom: 3 }]);
    cluster.node("a").completesEffects = true;
    cluster.until(() => cluster.stage("a") === "streaming", "a streams");
    expect(cluster.node("a").entries).toEqual(cluster.node("b").entries);
  });

  it("HA-15 a stale heartbeat does not truncate newer entries", () => {
    const cluster = new TestCluster(["a", "b"], { syncMode: "sync" }).bootstrap();
    const { log, hard } = cluster.state("a");
    cluster.propose("a", 1, 2);
    cluster.deliver();
    expect(cluster.responses("a")).toEqual(["answer 1", "answer 2"]);
    cluster.restart(cluster.crash("b"));
    cluster.message("a", "b", {
      kind: "heartbeat",
      epoch: hard.term,
      at: 1,
      round: 1,
      last: { index: log.last, term: hard.term },
      commit: log.last,
      authority: true,
      inSync: false,
      disk: null,
      table: log,
    });
    expect(cluster.node("b").entries).toEqual(cluster.node("a").entries);
    expect([cluster.state("b").aligned, cluster.effectsOf("b", "salvage")]).toEqual([true, []]);
  });

  it("HA-15 is salvaged again if the primary changes during the salvage", () => {
    const cluster = comesBack({ terms: [1, 1] }, { terms: [1, 1, 1, 1], commit: 1 }, false);
    cluster.until(() => cluster.effectsOf("a", "salvage").length > 0, "a salvages its tail");
    const [salvage] = cluster.effectsOf("a", "salvage");
    cluster.message("b", "a", {
      kind: "heartbeat",
      epoch: inEpoch(9),
      at: 1,
      round: 1,
      last: { index: cluster.state("b").log.last, term: inEpoch(9) },
      commit: cluster.state("b").hard.commit,
      authority: true,
      inSync: false,
      disk: null,
      table: null,
    });
    cluster.input("a", { kind: "salvaged", id: salvage?.id ?? 0 });
    expect(cuts(cluster)).toEqual([]);
  });

  it("HA-15 is saved with a snapshot if the divergence point is compacted", () => {
    const base = { index: at(3), term: inEpoch(1) };
    const cluster = comesBack(
      { terms: [1] },
      { base, terms: [1], commit: 4, applied: 4, epoch: 1 },
      false,
    );
    cluster.until(() => cluster.effectsOf("a", "salvage").length > 0, "a salvages its state");
    expect(cluster.effectsOf("a", "salvage")).toMatchObject([{ from: 4, upTo: 4, state: true }]);
  });
});

describe("an unknown divergence point", () => {
  /** `b` has compacted its log, and `a`'s log ends before `b`'s base. */
  const forgot = (epoch: number) => ({
    base: { index: at(9), term: inEpoch(epoch) },
    terms: [epoch],
    commit: 9,
    applied: 9,
    epoch: 9,
  });
  const returning = { terms: [1, 5, 6], commit: 3, applied: 3, epoch: 6 };

  it("HA-15 salvages the whole log, which may span several divergent epochs", () => {
    const cluster = comesBack(forgot(8), returning, false);
    cluster.until(() => cluster.effectsOf("a", "salvage").length > 0, "a salvages its log");
    expect(cluster.effectsOf("a", "salvage")).toMatchObject([{ from: 1, upTo: 3, state: false }]);
  });

  it("HA-15 treats entries of a later epoch than the primary's base as divergent", () => {
    const cluster = comesBack(forgot(4), returning, false);
    cluster.until(() => cluster.effectsOf("a", "salvage").length > 0, "a salvages its state");
    expect(cluster.effectsOf("a", "salvage")).toMatchObject([{ from: 1, upTo: 3, state: true }]);
  });
});

describe("entries that may exist on no other node", () => {
  it("HA-37 are not compacted until the log is aligned with a primary's", () => {
    const base = { index: at(2), term: inEpoch(1) };
    const alone = { base, terms: [1, 1, 1], commit: 5, applied: 5 };
    const cluster = comesBack({ base, terms: [1, 1, 1] }, alone);
    cluster.cut.add("a>b").add("b>a");
    cluster.tick(100);
    expect(cluster.view("a")).toMatchObject({ appliedIndex: 5, retainFrom: 2 });
    cluster.cut.clear();
    cluster.until(() => cluster.stage("a") === "streaming", "a streams");
    expect(cluster.view("a").retainFrom).toBe(cluster.state("a").applied);
  });
});

describe("snapshots for standbys", () => {
  it("HA-16 a node with divergent committed entries gets a snapshot instead of truncating (FC-092)", () => {
    const cluster = comesBack({ terms: [1, 1] }, { terms: [1, 1, 1], commit: 3, applied: 3 });
    cluster.until(() => cluster.stage("a") === "streaming", "a streams");
    expect(cluster.effectsOf("a", "salvage")).toMatchObject([{ from: 3, upTo: 3 }]);
    expect(kinds(cluster.node("a").effects)).toEqual(
      expect.arrayContaining(["full_sync", "install"]),
    );
    expect(cuts(cluster)).toEqual([]);
    expect(cluster.state("a")).toMatchObject({ applied: cluster.state("b").applied, lost: false });
  });

  it("HA-16 a standby whose next entries are compacted gets a snapshot", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    cluster.isolate("b");
    cluster.tick(2 * TICKS.lostTicks);
    cluster.propose("a", 1, 2, 3);
    cluster.tick();
    const { applied, hard } = cluster.state("a");
    cluster.input("a", { kind: "compacted", base: { index: applied, term: hard.term } });
    cluster.cut.clear();
    cluster.until(() => cluster.stage("b") === "streaming", "b streams");
    expect(cluster.state("b")).toMatchObject({ applied, hard: { term: hard.term } });
    expect([cluster.effectsOf("b", "full_sync").length, cluster.effectsOf("b", "salvage")]).toEqual(
      [1, []],
    );
  });

  it("HA-16 streaming resumes after a snapshot that is older than the epoch table's usual range", () => {
    const limits = { ...DEFAULT_HA_LIMITS, tableRunsMax: 2 };
    const waits = { arbiter: "peer", policy: "availability", syncMode: "sync", limits } as const;
    const cluster = new TestCluster(["a", "b"], waits);
    const base = { index: at(2), term: inEpoch(1) };
    cluster.boot("a", { base, terms: [3, 5, 7, 9], votedFor: "a" });
    cluster.boot("b");
    cluster.until(() => cluster.stage("b") === "streaming", "b streams");
    expect(cluster.effectsOf("b", "full_sync")).toHaveLength(1);
    expect(cluster.view("a").isLeader).toBe(true);
  });

  it("HA-16 a snapshot that is no longer needed is discarded", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    const position = { index: cluster.state("a").applied, term: cluster.state("a").hard.term };
    const epoch = cluster.state("a").hard.term;
    cluster.input("b", { kind: "copy_received", from: name("a"), epoch, position });
    expect(cluster.effectsOf("b", "discard_copy")).toEqual([{ kind: "discard_copy", position }]);
    expect(cluster.effectsOf("b", "install")).toEqual([]);
  });

  it("HA-16 a node that lost committed entries is never promoted, and gets a snapshot", () => {
    const cluster = new TestCluster(["a", "b"]);
    cluster.boot("a", { terms: [1], epoch: 1, votedFor: "a", commit: 5 });
    cluster.tick(100);
    expect(cluster.view("a")).toMatchObject({
      role: "standby",
      stage: "failed",
      state: "read_only",
    });
    cluster.input("a", { kind: "promote", ticket: 1, force: true, othersStopped: true });
    expect(cluster.responses("a")).toEqual(["refuse 1 CONFLICT"]);
  });
});
