import { describe, expect, it } from "vitest";
import { at, ELECTION, inTerm, TestCluster } from "../../../../test/support/cores/raft.ts";

function withLeader(): TestCluster {
  const cluster = new TestCluster(["n1", "n2", "n3"]);
  for (const id of ["n1", "n2", "n3"]) cluster.boot(id, []);
  cluster.elect("n1");
  cluster.tick(["n1", "n2", "n3"], 2);
  for (const id of ["n1", "n2", "n3"]) cluster.takeResponses(id);
  return cluster;
}
const read = (cluster: TestCluster, id: string, level: "LEADER" | "QUORUM") => {
  cluster.input(id, { kind: "read", ticket: 9, level });
  return cluster.takeResponses(id);
};

describe("raft core: reads", () => {
  it("RA-15 a leader serves a lease read without sending messages", () => {
    expect(read(withLeader(), "n1", "LEADER")).toMatchObject([{ kind: "read_ready", ticket: 9 }]);
  });

  it("RA-15 the lease expires, measured from when the heartbeat was sent (FC-074)", () => {
    const cluster = withLeader();
    cluster.isolate("n1");
    cluster.tick(["n1"], 6);
    expect(cluster.node("n1").state.role).toBe("leader");
    expect(read(cluster, "n1", "LEADER")).toEqual([]);
  });

  it("RA-15 a stall revokes the lease, and responses to earlier heartbeats do not renew it (FC-079, FC-179)", () => {
    const cluster = withLeader();
    cluster.messages = [];
    cluster.tick(["n1"]);
    cluster.input("n1", { kind: "tick" });
    const late = cluster.messages.map(({ to, body }) => ({ to, body }));
    cluster.messages = [];
    cluster.input("n1", { kind: "stalled" });
    // Drops the heartbeats that follow the stall, which would renew the lease.
    cluster.messages = [];
    for (const { to, body } of late) cluster.message("n1", to, body);
    cluster.deliver();
    expect(read(cluster, "n1", "LEADER")).toEqual([]);
    cluster.deliver();
    expect(cluster.takeResponses("n1")).toMatchObject([{ kind: "read_ready" }]);
  });

  it("RA-15 followers that confirm no promise grant no read lease, but tasks keep running", () => {
    const cluster = withLeader();
    for (let tick = 0; tick < 40; tick += 1) cluster.tick(["n1"]);
    const { hard, now, round, log, lead } = cluster.node("n1").state;
    const positions = { matchIndex: log.last, verified: log.last, intact: true };
    const response = {
      kind: "heartbeat_response",
      term: hard.term,
      at: now,
      round,
      ...positions,
    } as const;
    for (const [id, { disk }] of lead!.peers)
      cluster.message(id, "n1", { ...response, disk: disk! });
    expect(read(cluster, "n1", "LEADER")).toEqual([]);
    const { core, state } = cluster.node("n1");
    expect(core.view(state).taskLeaseTicks).toBeGreaterThan(0);
    cluster.deliver();
    expect(cluster.takeResponses("n1")).toMatchObject([{ kind: "read_ready" }]);
  });

  it("RA-15 a leadership transfer revokes the lease for the rest of the term", () => {
    const cluster = withLeader();
    cluster.input("n1", { kind: "transfer", ticket: 1, target: null });
    expect(read(cluster, "n1", "LEADER")).toEqual([]);
  });

  it("RA-14 a quorum read waits for a later heartbeat round; concurrent reads share one (FC-078)", () => {
    const cluster = withLeader();
    expect(read(cluster, "n1", "QUORUM")).toEqual([]);
    cluster.input("n1", { kind: "read", ticket: 10, level: "QUORUM" });
    cluster.input("n1", { kind: "read", ticket: 11, level: "QUORUM" });
    cluster.deliver();
    expect(cluster.takeResponses("n1")).toMatchObject([
      { ticket: 9 },
      { ticket: 10 },
      { ticket: 11 },
    ]);
  });

  it("RA-14 a follower gets the read index from the leader", () => {
    const cluster = withLeader();
    expect(read(cluster, "n2", "QUORUM")).toEqual([]);
    cluster.deliver();
    expect(cluster.takeResponses("n2")).toMatchObject([{ kind: "read_ready", ticket: 9 }]);
  });

  it("RA-15 the leader's lease confirms a follower's read at LEADER, until it expires", () => {
    const cluster = withLeader();
    cluster.droppedKind = "heartbeat_response";
    read(cluster, "n2", "LEADER");
    cluster.deliver();
    expect(cluster.takeResponses("n2")).toMatchObject([{ kind: "read_ready", ticket: 9 }]);
    cluster.tick(["n1"], 6);
    read(cluster, "n2", "LEADER");
    cluster.deliver();
    expect(cluster.takeResponses("n2")).toEqual([]);
  });

  it("RA-14 a follower's read at QUORUM needs a quorum, also in a request with reads at LEADER", () => {
    const cluster = withLeader();
    cluster.droppedKind = "heartbeat_response";
    for (const [ticket, level] of (["LEADER", "LEADER", "QUORUM", "LEADER"] as const).entries())
      cluster.input("n2", { kind: "read", ticket, level });
    cluster.deliver();
    expect(cluster.takeResponses("n2")).toMatchObject([{ kind: "read_ready", ticket: 0 }]);
    cluster.droppedKind = null;
    cluster.tick(["n1"], 2);
    expect(cluster.takeResponses("n2")).toMatchObject(
      [1, 2, 3].map((ticket) => ({ kind: "read_ready", ticket })),
    );
  });

  it("RA-14 an unanswered ReadIndex request fails instead of returning stale data (FC-077)", () => {
    const cluster = withLeader();
    cluster.isolate("n2");
    cluster.node("n2").state = { ...cluster.node("n2").state, electionTimeout: 2 * ELECTION };
    read(cluster, "n2", "QUORUM");
    cluster.tick(["n2"], ELECTION);
    expect(cluster.takeResponses("n2")).toMatchObject([
      { kind: "refuse", code: "NO_QUORUM", tickets: [9] },
    ]);
  });

  it.each([
    [3, { kind: "read_ready", ticket: 9 }],
    [4, { kind: "refuse", code: "NO_QUORUM" }],
  ])(
    "RA-14 a leader that is heard confirms a read %i election timeouts late: %o",
    (late, response) => {
      const cluster = withLeader();
      cluster.droppedKind = "read_index_response";
      read(cluster, "n2", "QUORUM");
      cluster.tick(["n1", "n2", "n3"], late * ELECTION);
      cluster.droppedKind = null;
      cluster.tick(["n1", "n2", "n3"], ELECTION);
      expect(cluster.takeResponses("n2")).toMatchObject([response]);
    },
  );

  it("RA-13 a new leader serves no reads or writes before its first commit (FC-019, FC-075)", () => {
    const cluster = new TestCluster(["n1", "n2", "n3"]);
    for (const id of ["n1", "n2", "n3"]) cluster.boot(id, []);
    cluster.droppedKind = "append";
    cluster.elect("n1");
    const node = cluster.node("n1");
    expect(node.state.role).toBe("leader");
    expect(node.core.view(node.state).isLeader).toBe(false);
    cluster.propose("n1", 1);
    expect(cluster.takeResponses("n1")).toMatchObject([
      { kind: "refuse", code: "NO_LEADER", tickets: [1] },
    ]);
    expect(read(cluster, "n1", "LEADER")).toEqual([]);
    cluster.droppedKind = null;
    cluster.tick(["n1", "n2", "n3"], 12);
    expect(cluster.takeResponses("n1")).toMatchObject([{ kind: "read_ready", ticket: 9 }]);
  });

  it("RA-16 a confirmed read waits until its read index is applied locally (FC-076)", () => {
    const cluster = withLeader();
    const node = cluster.node("n2");
    const position = { index: at(0), term: inTerm(0) };
    cluster.input("n2", { kind: "apply_refused", position });
    expect(read(cluster, "n2", "QUORUM")).toEqual([]);
    cluster.deliver();
    expect(cluster.takeResponses("n2")).toEqual([]);
    cluster.input("n2", { kind: "apply_retry" });
    expect(cluster.takeResponses("n2")).toMatchObject([
      { kind: "read_ready", index: node.state.applied },
    ]);
  });

  it("RA-12 pending reads fail when leadership is lost", () => {
    const cluster = withLeader();
    cluster.isolate("n1");
    read(cluster, "n1", "QUORUM");
    cluster.message("n2", "n1", {
      kind: "heartbeat_response",
      term: inTerm(99),
      round: 0,
      at: 0,
      matchIndex: cluster.node("n1").state.hard.commit,
      verified: cluster.node("n1").state.hard.commit,
      intact: true,
      disk: "n2-disk",
    });
    expect(cluster.takeResponses("n1")).toMatchObject([
      { kind: "refuse", code: "NOT_LEADER", tickets: [9] },
    ]);
  });
});
