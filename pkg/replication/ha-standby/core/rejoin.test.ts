import { describe, expect, it } from "vitest";
import type { HaEffect } from "./effects.js";
import { DEFAULT_HA_LIMITS } from "./options.js";
import { at, type Disk, inEpoch, Lab, name, TICKS } from "./testing.js";

/** `b` leads epoch 3 on top of entries of epoch 1; `a` restarts with its old disk. */
function comesBack(primary: Disk, returning: Disk, works = true): Lab {
  const lab = new Lab(["a", "b"]);
  const epoch = primary.epoch ?? 2;
  Object.assign(lab.arbiter, { epoch, holder: name("b"), inSync: [name("b")] });
  lab.boot("b", { ...primary, epoch, votedFor: "b" });
  lab.until(() => lab.view("b").isLeader, "b takes its role back");
  lab.boot("a", { epoch: 1, votedFor: "a", ...returning });
  lab.node("a").works = works;
  return lab;
}

const kinds = (effects: readonly HaEffect[]) => effects.map(({ kind }) => kind);
const cuts = (lab: Lab) =>
  lab.asked("a", "persist").filter((one) => one.truncateFrom !== undefined);

describe("a divergent log tail", () => {
  it("HA-15 is saved to a salvage file before it is truncated (FC-091)", () => {
    const lab = comesBack({ terms: [1, 1] }, { terms: [1, 1, 1, 1], commit: 1 }, false);
    lab.until(() => lab.asked("a", "salvage").length > 0, "a keeps its tail aside");
    const [salvage] = lab.asked("a", "salvage");
    expect(salvage).toMatchObject({ from: 3, upTo: 4, state: false, primary: "b" });
    lab.tick(20);
    expect(cuts(lab)).toEqual([]);
    expect(lab.terms("a")).toEqual([1, 1, 1, 1]);
    const next = lab.input("a", { kind: "salvaged", id: salvage?.id ?? 0 });
    expect(kinds(next)).toContain("persist");
    expect(cuts(lab)).toMatchObject([{ truncateFrom: 3 }]);
    lab.node("a").works = true;
    lab.until(() => lab.stage("a") === "streaming", "a streams");
    expect(lab.node("a").entries).toEqual(lab.node("b").entries);
  });

  it("HA-15 a stale heartbeat does not truncate newer entries", () => {
    const lab = new Lab(["a", "b"], { syncMode: "sync" }).found();
    const { log, hard } = lab.state("a");
    lab.propose("a", 1, 2);
    lab.deliver();
    expect(lab.answers("a")).toEqual(["answer 1", "answer 2"]);
    lab.restart(lab.crash("b"));
    lab.message("a", "b", {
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
    expect(lab.node("b").entries).toEqual(lab.node("a").entries);
    expect([lab.state("b").aligned, lab.asked("b", "salvage")]).toEqual([true, []]);
  });

  it("HA-15 is salvaged again if the primary changes during the salvage", () => {
    const lab = comesBack({ terms: [1, 1] }, { terms: [1, 1, 1, 1], commit: 1 }, false);
    lab.until(() => lab.asked("a", "salvage").length > 0, "a keeps its tail aside");
    const [salvage] = lab.asked("a", "salvage");
    lab.message("b", "a", {
      kind: "heartbeat",
      epoch: inEpoch(9),
      at: 1,
      round: 1,
      last: { index: lab.state("b").log.last, term: inEpoch(9) },
      commit: lab.state("b").hard.commit,
      authority: true,
      inSync: false,
      disk: null,
      table: null,
    });
    lab.input("a", { kind: "salvaged", id: salvage?.id ?? 0 });
    expect(cuts(lab)).toEqual([]);
  });

  it("HA-15 is saved with a snapshot if the divergence point is compacted", () => {
    const base = { index: at(3), term: inEpoch(1) };
    const lab = comesBack(
      { terms: [1] },
      { base, terms: [1], commit: 4, applied: 4, epoch: 1 },
      false,
    );
    lab.until(() => lab.asked("a", "salvage").length > 0, "a keeps its state aside");
    expect(lab.asked("a", "salvage")).toMatchObject([{ from: 4, upTo: 4, state: true }]);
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
    const lab = comesBack(forgot(8), returning, false);
    lab.until(() => lab.asked("a", "salvage").length > 0, "a keeps its log aside");
    expect(lab.asked("a", "salvage")).toMatchObject([{ from: 1, upTo: 3, state: false }]);
  });

  it("HA-15 treats entries of a later epoch than the primary's base as divergent", () => {
    const lab = comesBack(forgot(4), returning, false);
    lab.until(() => lab.asked("a", "salvage").length > 0, "a keeps its state aside");
    expect(lab.asked("a", "salvage")).toMatchObject([{ from: 1, upTo: 3, state: true }]);
  });
});

describe("entries that may exist on no other node", () => {
  it("HA-37 are not compacted until the log is aligned with a primary's", () => {
    const base = { index: at(2), term: inEpoch(1) };
    const alone = { base, terms: [1, 1, 1], commit: 5, applied: 5 };
    const lab = comesBack({ base, terms: [1, 1, 1] }, alone);
    lab.cut.add("a>b").add("b>a");
    lab.tick(100);
    expect(lab.view("a")).toMatchObject({ appliedIndex: 5, retainFrom: 2 });
    lab.cut.clear();
    lab.until(() => lab.stage("a") === "streaming", "a streams");
    expect(lab.view("a").retainFrom).toBe(lab.state("a").applied);
  });
});

describe("snapshots for standbys", () => {
  it("HA-16 a node with divergent committed entries gets a snapshot instead of truncating (FC-092)", () => {
    const lab = comesBack({ terms: [1, 1] }, { terms: [1, 1, 1], commit: 3, applied: 3 });
    lab.until(() => lab.stage("a") === "streaming", "a streams");
    expect(lab.asked("a", "salvage")).toMatchObject([{ from: 3, upTo: 3 }]);
    expect(kinds(lab.node("a").effects)).toEqual(expect.arrayContaining(["full_sync", "install"]));
    expect(cuts(lab)).toEqual([]);
    expect(lab.state("a")).toMatchObject({ applied: lab.state("b").applied, lost: false });
  });

  it("HA-16 a standby whose next entries are compacted gets a snapshot", () => {
    const lab = new Lab(["a", "b"]).found();
    lab.isolate("b");
    lab.tick(2 * TICKS.lostTicks);
    lab.propose("a", 1, 2, 3);
    lab.tick();
    const { applied, hard } = lab.state("a");
    lab.input("a", { kind: "compacted", base: { index: applied, term: hard.term } });
    lab.cut.clear();
    lab.until(() => lab.stage("b") === "streaming", "b streams");
    expect(lab.state("b")).toMatchObject({ applied, hard: { term: hard.term } });
    expect([lab.asked("b", "full_sync").length, lab.asked("b", "salvage")]).toEqual([1, []]);
  });

  it("HA-16 streaming resumes after a snapshot that is older than the epoch table's usual range", () => {
    const limits = { ...DEFAULT_HA_LIMITS, tableRunsMax: 2 };
    const waits = { arbiter: "peer", policy: "availability", syncMode: "sync", limits } as const;
    const lab = new Lab(["a", "b"], waits);
    const base = { index: at(2), term: inEpoch(1) };
    lab.boot("a", { base, terms: [3, 5, 7, 9], votedFor: "a" });
    lab.boot("b");
    lab.until(() => lab.stage("b") === "streaming", "b streams");
    expect(lab.asked("b", "full_sync")).toHaveLength(1);
    expect(lab.view("a").isLeader).toBe(true);
  });

  it("HA-16 a snapshot that is no longer needed is discarded", () => {
    const lab = new Lab(["a", "b"]).found();
    const position = { index: lab.state("a").applied, term: lab.state("a").hard.term };
    const epoch = lab.state("a").hard.term;
    lab.input("b", { kind: "copy_received", from: name("a"), epoch, position });
    expect(lab.asked("b", "discard_copy")).toEqual([{ kind: "discard_copy", position }]);
    expect(lab.asked("b", "install")).toEqual([]);
  });

  it("HA-16 a node that lost committed entries is never promoted, and gets a snapshot", () => {
    const lab = new Lab(["a", "b"]);
    lab.boot("a", { terms: [1], epoch: 1, votedFor: "a", commit: 5 });
    lab.tick(100);
    expect(lab.view("a")).toMatchObject({ role: "standby", stage: "failed", state: "read_only" });
    lab.input("a", { kind: "promote", ticket: 1, force: true, othersStopped: true });
    expect(lab.answers("a")).toEqual(["refuse 1 CONFLICT"]);
  });
});
