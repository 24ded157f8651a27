import { describe, expect, it } from "vitest";
import { at, ELECTION, inTerm, TestCluster } from "../../../../test/support/cores/raft.ts";
import { termAt } from "../../progress/index.ts";
import type { RaftMessage } from "../messages.ts";

function threeNodes(terms: Record<string, readonly number[]> = {}): TestCluster {
  const cluster = new TestCluster(["n1", "n2", "n3"]);
  for (const id of ["n1", "n2", "n3"]) cluster.boot(id, terms[id] ?? []);
  return cluster;
}

const append = (overrides: Partial<Extract<RaftMessage, { kind: "append" }>>): RaftMessage => ({
  kind: "append",
  term: inTerm(3),
  prevIndex: at(1),
  prevTerm: inTerm(1),
  entries: [],
  commit: at(0),
  ...overrides,
});
const entry = (index: number, term: number) => ({
  index: at(index),
  term: inTerm(term),
  kind: "command" as const,
  payload: new Uint8Array([index]),
});

describe("raft core: replication", () => {
  it("RA-12 acknowledges a write once, after it is on a quorum and applied", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    cluster.cut.add("n1>n3");
    cluster.propose("n1", 7, 8);
    expect(cluster.takeResponses("n1")).toEqual([]);
    cluster.deliver();
    expect(cluster.takeResponses("n1")).toMatchObject([
      { kind: "answer", ticket: 7, durability: "quorum" },
      { kind: "answer", ticket: 8 },
    ]);
    cluster.tick(["n1", "n2", "n3"], ELECTION / 2);
    expect(cluster.takeResponses("n1")).toEqual([]);
  });

  it("RA-24 sends a heartbeat for a new commit index only if no append has carried it", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    const leader = cluster.node("n1");
    do cluster.tick(["n1"], 1);
    while (leader.state.lead?.heartbeatElapsed !== 0);
    cluster.propose("n1", 7);
    cluster.deliver();
    const { round, hard } = leader.state;
    cluster.propose("n1", 8);
    cluster.tick(["n1"], 1);
    expect(leader.state.round).toBe(round);
    expect(cluster.node("n3").state.hard.commit).toBe(hard.commit);
    cluster.tick(["n1"], 1);
    expect(cluster.node("n3").state.hard.commit).toBe(hard.commit + 1);
  });

  it("RA-12 reports an overwritten entry as indeterminate, never as successful (FC-012)", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    cluster.isolate("n1");
    cluster.propose("n1", 7);
    cluster.deliver();
    const { last } = cluster.node("n1").state.log;
    cluster.elect("n2");
    cluster.propose("n2", 8);
    cluster.cut.clear();
    cluster.tick(["n1", "n2", "n3"], 6);
    const { applied, log } = cluster.node("n1").state;
    expect(applied).toBeGreaterThan(last);
    expect(termAt(log, last)).toBe(cluster.node("n2").state.hard.term);
    expect(cluster.takeResponses("n1")).toMatchObject([
      { kind: "refuse", code: "COMMIT_UNKNOWN", tickets: [7] },
    ]);
    expect(cluster.takeResponses("n2")).toMatchObject([{ kind: "answer", ticket: 8 }]);
  });

  it("RA-12 a write keeps the term of its entry, or is refused before it is appended (FC-013)", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    const node = cluster.node("n1");
    const { term } = node.state.hard;
    cluster.isolate("n1");
    node.syncs = false;
    cluster.propose("n1", 7);
    const { last } = node.state.log;
    cluster.tick(["n1"], ELECTION);
    expect(cluster.takeResponses("n1")).toMatchObject([{ code: "COMMIT_UNKNOWN", tickets: [7] }]);
    cluster.propose("n1", 8);
    expect(cluster.takeResponses("n1")).toMatchObject([{ code: "NO_LEADER", tickets: [8] }]);
    expect(node.state.log.last).toBe(last);
    node.syncs = true;
    cluster.sync("n1");
    cluster.cut.clear();
    cluster.elect("n1");
    expect(node.state.role).toBe("leader");
    expect(cluster.terms("n1").slice(last - 1)).toEqual([term, node.state.hard.term]);
    expect(node.state.hard.term).toBeGreaterThan(term);
    expect(cluster.takeResponses("n1")).toEqual([]);
  });

  it("RA-8 a leader counts itself only after its sync, even in a single-node cluster (FC-007, FC-008)", () => {
    const cluster = new TestCluster(["n1"]);
    cluster.boot("n1", []);
    cluster.elect("n1");
    cluster.node("n1").syncs = false;
    cluster.propose("n1", 1);
    expect(cluster.takeResponses("n1")).toEqual([]);
    cluster.sync("n1");
    expect(cluster.takeResponses("n1")).toMatchObject([{ kind: "answer", ticket: 1 }]);
  });

  it("RA-8 a follower acknowledges only the entries it has synced (FC-007, FC-009)", () => {
    const cluster = threeNodes();
    cluster.confirmFirstEntry("n1", "n2", 3);
    const follower = cluster.node("n2");
    cluster.message("n1", "n2", append({ entries: [entry(2, 3)] }));
    cluster.messages = [];
    follower.syncs = false;
    cluster.message(
      "n1",
      "n2",
      append({ prevIndex: at(2), prevTerm: inTerm(3), entries: [entry(3, 3)] }),
    );
    expect(cluster.messages).toEqual([]);
    cluster.sync("n2");
    expect(cluster.messages.map(({ body }) => body)).toMatchObject([
      { success: true, matchIndex: 3 },
    ]);
  });

  // Figure 7 of the Raft paper. The configuration entry at index 1 shifts all indexes by one.
  const leader = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];
  it.each([
    ["a: misses one", [1, 1, 1, 4, 4, 5, 5, 6, 6]],
    ["b: misses many", [1, 1, 1, 4]],
    ["c: one too many", [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6]],
    ["d: a later term too many", [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7]],
    ["e: its own tail of term 4", [1, 1, 1, 4, 4, 4, 4]],
    ["f: tails of terms 2 and 3", [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3]],
  ])("RA-7 figure 7, follower %s, converges to the leader's log", (_, terms) => {
    const cluster = new TestCluster(["n1", "n2", "n3"]);
    cluster.boot("n1", leader, { term: 8 });
    cluster.boot("n2", [1]);
    cluster.boot("n3", terms, { term: 7 });
    cluster.elect("n1");
    cluster.tick(["n1", "n2", "n3"], 6);
    expect(cluster.node("n1").state.role).toBe("leader");
    expect(cluster.terms("n3")).toEqual(cluster.terms("n1"));
    expect(cluster.node("n3").state.hard.commit).toBe(cluster.node("n1").state.hard.commit);
  });

  it("RA-7 backtracks over a conflict by term, not by entry", () => {
    const cluster = new TestCluster(["n1", "n2", "n3"]);
    const old = Array.from({ length: 200 }, () => 2);
    cluster.boot("n1", [...Array.from({ length: 200 }, () => 3)], { term: 4 });
    cluster.boot("n2", [1]);
    const { state } = cluster.boot("n3", old);
    cluster.node("n3").state = { ...state, hard: { ...state.hard, commit: at(1) } };
    cluster.elect("n1");
    const refusals = cluster
      .node("n3")
      .effects.filter(
        (effect) =>
          effect.kind === "send" && effect.body.kind === "append_response" && !effect.body.success,
      );
    expect(refusals.length).toBeLessThanOrEqual(3);
    cluster.tick(["n1", "n2", "n3"], 4);
    expect(cluster.terms("n3")).toEqual(cluster.terms("n1"));
  });

  it("RA-9 figure 8: an entry of an older term is not committed by counting replicas (FC-001)", () => {
    const cluster = threeNodes({ n1: [2], n2: [2], n3: [2] });
    cluster.droppedKind = "append";
    cluster.elect("n1");
    const node = cluster.node("n1");
    const { term } = node.state.hard;
    const holds = (id: string, index: number): void => {
      const response = {
        kind: "append_response",
        term,
        success: true,
        matchIndex: at(index),
      } as const;
      cluster.message(id, "n1", { ...response, disk: `${id}-disk` });
    };
    holds("n2", 2);
    holds("n3", 2);
    expect(node.state.hard.commit).toBe(0);
    holds("n2", 3);
    expect(node.state.hard.commit).toBe(3);
  });

  it("RA-6 a stale or duplicate append does not truncate the log (FC-006)", () => {
    const cluster = threeNodes();
    cluster.confirmFirstEntry("n1", "n2", 3);
    cluster.message("n1", "n2", append({ entries: [entry(2, 3), entry(3, 3), entry(4, 3)] }));
    cluster.message("n1", "n2", append({ entries: [entry(2, 3)] }));
    expect(cluster.terms("n2")).toEqual([1, 3, 3, 3]);
  });

  it("RA-7 caps the commit index at the entries matched with this leader (FC-011)", () => {
    const cluster = threeNodes({ n2: [2, 2, 2] });
    cluster.confirmFirstEntry("n1", "n2", 3);
    cluster.message("n1", "n2", append({ commit: at(4) }));
    expect(cluster.node("n2").state.hard.commit).toBe(1);
  });

  it("RA-11 applies only committed, locally durable entries, one batch at a time (FC-014)", () => {
    const cluster = threeNodes();
    cluster.confirmFirstEntry("n1", "n2", 3);
    const follower = cluster.node("n2");
    follower.syncs = false;
    follower.effects = [];
    cluster.message("n1", "n2", append({ entries: [entry(2, 3), entry(3, 3)], commit: at(2) }));
    const applied = () =>
      follower.effects.flatMap((effect) => (effect.kind === "apply" ? [effect.upTo] : []));
    expect(applied()).toEqual([1]);
    cluster.sync("n2");
    expect(applied()).toEqual([1, 2]);
    follower.state = { ...follower.state, applying: at(3), applied: at(2) };
    expect(follower.core.step(follower.state, { kind: "tick" }).effects).toEqual([]);
  });

  it("RA-6 never truncates committed entries", () => {
    const cluster = threeNodes();
    cluster.confirmFirstEntry("n1", "n2", 3);
    cluster.message("n1", "n2", append({ entries: [entry(2, 3)], commit: at(2) }));
    cluster.message("n3", "n2", append({ term: inTerm(9), entries: [entry(2, 9)] }));
    expect(cluster.terms("n2")).toEqual([1, 3]);
  });

  it("RA-1 rejects an append from an older term with the current term (FC-016)", () => {
    const cluster = threeNodes({ n2: [5] });
    cluster.messages = [];
    cluster.message("n1", "n2", append({ entries: [entry(2, 3)] }));
    expect(cluster.messages.map(({ body }) => body)).toMatchObject([{ term: 5, success: false }]);
    expect(cluster.terms("n2")).toEqual([1, 5]);
  });

  it("RA-10 ignores an acknowledgement from an earlier term (FC-010)", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    cluster.isolate("n1");
    cluster.propose("n1", 1);
    const { last } = cluster.node("n1").state.log;
    const late = {
      kind: "append_response",
      term: inTerm(1),
      success: true,
      matchIndex: last,
    } as const;
    cluster.message("n2", "n1", { ...late, disk: "n2-disk" });
    expect(cluster.takeResponses("n1")).toEqual([]);
  });

  it("RA-24 heartbeats recover from a lost append and a lost acknowledgement (FC-025)", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    cluster.isolate("n3");
    cluster.isolate("n2", "out");
    cluster.propose("n1", 1);
    cluster.deliver();
    expect(cluster.takeResponses("n1")).toEqual([]);
    cluster.cut.clear();
    cluster.tick(["n1", "n2", "n3"], 12);
    expect(cluster.takeResponses("n1")).toMatchObject([{ kind: "answer", ticket: 1 }]);
    expect(cluster.terms("n3")).toEqual(cluster.terms("n1"));
  });

  it("RA-24 an idle follower learns the commit index within two heartbeats (FC-032)", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    cluster.propose("n1", 1);
    cluster.deliver();
    cluster.tick(["n1", "n2", "n3"], 2);
    expect(cluster.node("n3").state.hard.commit).toBe(cluster.node("n1").state.hard.commit);
  });

  it("RA-28 a full log refuses the newest writes and keeps the rest", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    const node = cluster.node("n1");
    const before = node.state.log.last;
    node.syncs = false;
    cluster.propose("n1", 5);
    const from = at(before + 1);
    cluster.input("n1", { kind: "persist_refused", seq: node.state.persistSeq, from });
    expect(cluster.takeResponses("n1")).toMatchObject([
      { kind: "refuse", code: "OVERLOADED", tickets: [5] },
    ]);
    expect(node.state.log.last).toBe(before);
    expect(node.core.view(node.state).state).toBe("read_only");
  });

  it("RA-25 a follower that lost acknowledged entries reports it and stops voting (FC-017, FC-042)", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    cluster.propose("n1", 1);
    cluster.deliver();
    cluster.boot("n3", []);
    cluster.tick(["n1", "n2", "n3"], 3);
    expect(cluster.node("n3").state.lost).toBe(true);
    expect(cluster.node("n1").state.lead?.peers.get(cluster.node("n3").id)?.lost).toBe(true);
  });

  it("RA-21 sends a snapshot for compacted entries, and ignores a stale snapshot (FC-055)", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    cluster.isolate("n3");
    cluster.propose("n1", 1, 2, 3);
    cluster.deliver();
    const { last, runs } = cluster.node("n1").state.log;
    const position = { index: last, term: runs.at(-1)?.term ?? inTerm(0) };
    cluster.input("n1", { kind: "compacted", base: position });
    cluster.cut.clear();
    cluster.tick(["n1", "n2", "n3"], 12);
    const asked = cluster.node("n1").effects.find((effect) => effect.kind === "send_snapshot");
    expect(asked).toMatchObject({ to: "n3", minIndex: last });
    const config = cluster.node("n1").state.configs[0];
    if (config === undefined) throw new Error("a membership is known");
    const received = {
      kind: "snapshot_received",
      from: cluster.node("n1").id,
      term: position.term,
      position,
      config,
    } as const;
    cluster.input("n3", received);
    expect(cluster.node("n3").effects.at(-1)).toMatchObject({ kind: "install", keepTail: false });
    cluster.input("n3", { kind: "installed", position });
    cluster.deliver();
    expect(cluster.node("n3").state).toMatchObject({ applied: last, log: { base: position } });
    cluster.input("n3", received);
    expect(cluster.node("n3").effects.map((effect) => effect.kind)).toContain("discard_snapshot");
  });

  it("RA-21 sends no snapshot to a follower whose connection broke before its log was matched", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    cluster.propose("n1", 1, 2, 3);
    cluster.tick(["n1", "n2", "n3"], 4);
    cluster.input("n2", { kind: "compacted", base: { index: at(3), term: inTerm(2) } });
    cluster.droppedKind = "append";
    cluster.elect("n2");
    cluster.tick(["n1", "n2", "n3"], 2);
    cluster.input("n2", { kind: "unreachable", peer: cluster.node("n3").id });
    cluster.droppedKind = null;
    cluster.tick(["n1", "n2", "n3"], 12);
    expect(cluster.node("n2").effects.map(({ kind }) => kind)).not.toContain("send_snapshot");
    expect(cluster.terms("n3")).toEqual([1, 2, 2, 2, 2, 3]);
  });

  it("RA-21 sends no snapshot to a follower whose log diverges right after the compacted entries", () => {
    const cluster = threeNodes({ n1: [2, 2, 3], n2: [2, 2, 3], n3: [2, 2, 2, 2] });
    cluster.isolate("n3");
    cluster.elect("n1");
    cluster.input("n1", { kind: "compacted", base: { index: at(3), term: inTerm(2) } });
    cluster.cut.clear();
    cluster.tick(["n1", "n2", "n3"], 12);
    expect(cluster.node("n1").effects.map(({ kind }) => kind)).not.toContain("send_snapshot");
    expect(cluster.terms("n3")).toEqual([1, 2, 2, 3, 4]);
  });

  it("RA-1 RA-21 adopts the term of a staged snapshot after a crash lost that term", () => {
    const cluster = threeNodes();
    const term = inTerm(7);
    const config = cluster.node("n1").state.configs[0];
    if (config === undefined) throw new Error("a membership is known");
    const position = { index: at(9), term };
    cluster.input("n3", {
      kind: "snapshot_received",
      from: cluster.node("n1").id,
      term,
      position,
      config,
    });
    cluster.input("n3", { kind: "installed", position });
    cluster.deliver();
    expect(cluster.node("n3").state).toMatchObject({ applied: 9, hard: { term: 7 } });
  });
});
