import { describe, expect, it } from "vitest";
import { at, ELECTION, inTerm, name, TestCluster } from "../../../../test/support/cores/raft.ts";
import { type SeededRandom, seededRandom } from "../../../../test/support/index.ts";
import type { RaftMessage } from "../messages.ts";

function threeNodes(terms: Record<string, readonly number[]> = {}): TestCluster {
  const cluster = new TestCluster(["n1", "n2", "n3"]);
  for (const id of ["n1", "n2", "n3"]) cluster.boot(id, terms[id] ?? []);
  return cluster;
}

const voteRequest = (
  overrides: Partial<Extract<RaftMessage, { kind: "vote_request" }>>,
): RaftMessage => ({
  kind: "vote_request",
  term: inTerm(5),
  forTerm: inTerm(5),
  preVote: false,
  transfer: false,
  lastIndex: at(9),
  lastTerm: inTerm(4),
  configIndex: at(1),
  ...overrides,
});

function voteResponse(cluster: TestCluster, from: string, to: string, request: RaftMessage) {
  cluster.messages = [];
  cluster.message(from, to, request);
  const envelope = cluster.messages.find(({ body }) => body.kind === "vote_response");
  return envelope?.body.kind === "vote_response" ? envelope.body : undefined;
}

/**
 * Returns the most pre-vote rounds any node ran before a leader emerged. Messages take 1 or 2
 * ticks.
 */
function roundsUntilLeader(count: number, random: SeededRandom): number {
  const ids = Array.from({ length: count }, (_, at) => `n${at + 1}`);
  const cluster = new TestCluster(ids);
  for (const id of ids) {
    cluster.boot(id, [], {}, { seed: random.below(2 ** 32) });
    cluster.input(id, { kind: "tick" });
  }
  for (const node of cluster.nodes.values()) node.state = { ...node.state, sinceLeader: ELECTION };
  const inFlight: { readonly at: number; readonly run: () => void }[] = [];
  for (let now = 0; now < 100 * ELECTION; now += 1) {
    for (const id of ids) cluster.input(id, { kind: "tick" });
    for (const due of inFlight.filter(({ at }) => at === now)) due.run();
    for (const { from, to, body } of cluster.messages.splice(0)) {
      inFlight.push({ at: now + random.between(1, 2), run: () => cluster.message(from, to, body) });
    }
    if (ids.some((id) => cluster.node(id).state.role === "leader")) break;
  }
  expect(ids.some((id) => cluster.node(id).state.role === "leader")).toBe(true);
  const rounds = ids.map((id) => {
    const preVotes = cluster
      .node(id)
      .effects.filter(
        (effect) =>
          effect.kind === "send" && effect.body.kind === "vote_request" && effect.body.preVote,
      );
    return preVotes.length / (count - 1);
  });
  return Math.max(...rounds);
}

describe("raft core: elections", () => {
  it("RA-9 a quorum of votes elects a leader, which appends an entry in its new term", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    const { role, hard, lead } = cluster.node("n1").state;
    expect(role).toBe("leader");
    expect(cluster.terms("n1").at(-1)).toBe(hard.term);
    expect(hard.commit).toBe(lead?.readyIndex);
  });

  it("RA-2 a vote is sent only after it is durable (FC-002)", () => {
    const cluster = threeNodes();
    const voter = cluster.node("n2");
    voter.state = { ...voter.state, sinceLeader: ELECTION };
    voter.syncs = false;
    expect(voteResponse(cluster, "n1", "n2", voteRequest({}))).toBeUndefined();
    cluster.sync("n2");
    expect(cluster.messages.map(({ body }) => body)).toMatchObject([{ granted: true }]);
  });

  it("RA-2 a candidate neither requests votes nor counts its own until that vote is durable", () => {
    const cluster = new TestCluster(["n1"]);
    const node = cluster.boot("n1", []);
    node.syncs = false;
    cluster.elect("n1");
    expect(node.state.role).toBe("candidate");
    cluster.sync("n1");
    expect(node.state.role).toBe("leader");
  });

  it.each([
    ["an older last term, though longer", { lastIndex: at(99), lastTerm: inTerm(2) }, "log_behind"],
    ["the same term, but shorter", { lastIndex: at(2), lastTerm: inTerm(3) }, "log_behind"],
    ["the same log", { lastIndex: at(3), lastTerm: inTerm(3) }, null],
    ["a newer term, though shorter", { lastIndex: at(2), lastTerm: inTerm(4) }, null],
  ])("RA-3 election restriction: %s (FC-005)", (_, last, refusal) => {
    const cluster = threeNodes({ n2: [3, 3] });
    const voter = cluster.node("n2");
    voter.state = { ...voter.state, sinceLeader: ELECTION };
    expect(voteResponse(cluster, "n1", "n2", voteRequest(last))?.refusal).toBe(refusal);
  });

  it("RA-4 grants one vote per term, even after following that term's leader (FC-003)", () => {
    const cluster = threeNodes();
    const voter = cluster.node("n2");
    voter.state = { ...voter.state, sinceLeader: ELECTION };
    expect(voteResponse(cluster, "n1", "n2", voteRequest({}))?.granted).toBe(true);
    expect(voteResponse(cluster, "n3", "n2", voteRequest({}))?.refusal).toBe("voted");
    expect(voteResponse(cluster, "n1", "n2", voteRequest({}))?.granted).toBe(true);
    expect(voter.state.hard.votedFor).toBe("n1");
  });

  it("RA-5 a rejoining node neither disrupts the leader nor raises its term (FC-020)", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    cluster.isolate("n3");
    cluster.tick(["n1", "n2", "n3"], 5 * ELECTION);
    const { term } = cluster.node("n1").state.hard;
    expect(cluster.node("n3").state.hard.term).toBe(term);
    cluster.cut.clear();
    cluster.tick(["n3"], 2 * ELECTION);
    cluster.tick(["n1", "n2", "n3"], ELECTION);
    expect(cluster.node("n1").state.role).toBe("leader");
    expect(cluster.node("n3").state).toMatchObject({ leader: "n1", hard: { term } });
  });

  it("RA-5 a voter with a live leader ignores a candidate's term, except in a leadership transfer", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    const { term } = cluster.node("n2").state.hard;
    expect(
      voteResponse(cluster, "n3", "n2", voteRequest({ term: inTerm(9), forTerm: inTerm(9) })),
    ).toBeUndefined();
    expect(cluster.node("n2").state.hard.term).toBe(term);
    const rounds = voteRequest({ term: inTerm(9), forTerm: inTerm(9), transfer: true });
    expect(voteResponse(cluster, "n3", "n2", rounds)?.granted).toBe(true);
  });

  it("RA-5 leader stickiness holds for one election timeout after a restart", () => {
    const cluster = threeNodes({ n2: [1] });
    expect(voteResponse(cluster, "n1", "n2", voteRequest({ preVote: true }))?.refusal).toBe(
      "leader_active",
    );
    cluster.input("n2", { kind: "tick" });
    const state = { ...cluster.node("n2").state, electionTimeout: 1_000 };
    cluster.node("n2").state = state;
    for (let tick = 1; tick < ELECTION; tick += 1) cluster.input("n2", { kind: "tick" });
    expect(voteResponse(cluster, "n1", "n2", voteRequest({ preVote: true }))?.granted).toBe(true);
  });

  it("RA-3 only a granted vote resets the election timer (FC-022)", () => {
    const cluster = threeNodes({ n2: [3] });
    const voter = cluster.node("n2");
    voter.state = {
      ...voter.state,
      sinceLeader: ELECTION,
      electionElapsed: 5,
      electionTimeout: 50,
    };
    voteResponse(cluster, "n1", "n2", voteRequest({ lastTerm: inTerm(1) }));
    expect(voter.state.electionElapsed).toBe(5);
    voteResponse(cluster, "n3", "n2", voteRequest({}));
    expect(voter.state.electionElapsed).toBe(0);
  });

  it.each([3, 5])(
    "RA-3 %i nodes that lose their leader at once elect a new one within 5 rounds (FC-023)",
    (count) => {
      const random = seededRandom(`rounds of ${count}`);
      const rounds = Array.from({ length: 200 }, () => roundsUntilLeader(count, random));
      const late = rounds.filter((one) => one > 5).length;
      expect(late).toBeLessThanOrEqual(rounds.length / 100);
    },
  );

  it.each([
    ["n2", "n3"],
    ["n3", "n2"],
  ])("RA-43 simultaneous timeouts of %s and %s do not split the vote", (...survivors) => {
    const cluster = threeNodes();
    cluster.elect("n1");
    const { term } = cluster.node("n1").state.hard;
    cluster.isolate("n1");
    for (const id of survivors) {
      const node = cluster.node(id);
      const electionElapsed = node.state.electionTimeout;
      node.state = { ...node.state, sinceLeader: ELECTION, electionElapsed };
      cluster.input(id, { kind: "tick" });
    }
    cluster.deliver();
    expect(cluster.node("n2").state).toMatchObject({ role: "leader", hard: { term: term + 1 } });
  });

  it("RA-3 randomizes the election timeout on each attempt (FC-023)", () => {
    const waits = (id: string) => {
      const cluster = new TestCluster(["n1", "n2", "n3"]);
      const node = cluster.boot(id, []);
      const seen: number[] = [];
      for (let attempt = 0; attempt < 20; attempt += 1) {
        seen.push(node.state.electionTimeout);
        cluster.tick([id], node.state.electionTimeout - node.state.electionElapsed);
      }
      return seen;
    };
    expect(new Set(waits("n1")).size).toBeGreaterThan(2);
    expect(waits("n1")).not.toEqual(waits("n2"));
  });

  it("RA-10 ignores votes from an earlier campaign (FC-010)", () => {
    const cluster = threeNodes();
    const node = cluster.node("n1");
    cluster.isolate("n1");
    node.state = {
      ...node.state,
      role: "candidate",
      hard: { ...node.state.hard, term: inTerm(7), votedFor: name("n1") },
    };
    const grant = { kind: "vote_response", preVote: false, granted: true, refusal: null } as const;
    const late = { ...grant, term: inTerm(6), forTerm: inTerm(6), disk: "n2-disk" };
    cluster.message("n2", "n1", late);
    cluster.message("n3", "n1", { ...late, disk: "n3-disk" });
    expect(node.state.role).toBe("candidate");
  });

  it("RA-18 ignores votes from an unknown disk id (FC-071)", () => {
    const cluster = threeNodes();
    cluster.cut.add("n3>n1");
    cluster.node("n2").state = { ...cluster.node("n2").state, sinceLeader: ELECTION };
    const wiped = cluster.start(cluster.options("n2", { disk: "n2-other" }), []);
    expect(wiped.state.log.last).toBe(0);
    cluster.elect("n1");
    expect(cluster.node("n1").state.role).toBe("precandidate");
  });

  it("RA-23 a leader without quorum contact steps down; pending writes are indeterminate (FC-021)", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    cluster.isolate("n1", "in");
    cluster.propose("n1", 1);
    cluster.tick(["n1"], ELECTION);
    expect(cluster.node("n1").state.role).toBe("follower");
    expect(cluster.takeResponses("n1")).toMatchObject([
      { kind: "refuse", code: "COMMIT_UNKNOWN", tickets: [1] },
    ]);
  });

  it("RA-23 a leader with a stalled disk steps down (FC-024)", () => {
    const cluster = threeNodes();
    cluster.elect("n1");
    cluster.node("n1").syncs = false;
    cluster.propose("n1", 1);
    cluster.tick(["n1", "n2", "n3"], 20);
    expect(cluster.node("n1").state.role).toBe("follower");
  });

  it("RA-18 initial voters bootstrap one cluster in any start order (FC-033)", () => {
    const cluster = new TestCluster(["n1", "n2", "n3"]);
    for (const id of ["n3", "n1", "n2"])
      cluster.start(cluster.options(id, { bootstrap: true }), []);
    cluster.tick(["n1", "n2", "n3"], 4 * ELECTION);
    const leaders = [...cluster.nodes.values()].filter((node) => node.state.role === "leader");
    expect(leaders).toHaveLength(1);
    const disks = leaders[0]?.state.configs.at(-1)?.membership.voters.map((one) => one.disk);
    expect(disks).toEqual(["n1-disk", "n2-disk", "n3-disk"]);
  });

  it("RA-18 a wiped initial voter does not bootstrap over an existing cluster", () => {
    const cluster = threeNodes({ n1: [2, 2], n3: [2, 2] });
    const wiped = cluster.start(cluster.options("n2", { bootstrap: true, disk: "n2-other" }), []);
    cluster.tick(["n2"], 4 * ELECTION);
    expect(wiped.state.quiet).toBe(true);
    expect(wiped.state.hard.votedFor).toBeNull();
  });
});
