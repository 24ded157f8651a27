import { describe, expect, it } from "vitest";
import { at, ELECTION, inTerm, name, TestCluster } from "../../../../test/support/cores/raft.ts";
import type { MemberChange } from "./effects.ts";
import {
  bootstrapMembership,
  decodeMembership,
  encodeMembership,
  type Membership,
} from "./membership.ts";

const IDS = ["n1", "n2", "n3"];

function withLeader(): TestCluster {
  const cluster = new TestCluster(IDS);
  for (const id of IDS) cluster.boot(id, []);
  cluster.elect("n1");
  cluster.tick(IDS, 2);
  cluster.takeResponses("n1");
  return cluster;
}

function change(cluster: TestCluster, what: MemberChange) {
  cluster.input("n1", { kind: "change_members", ticket: 5, change: what });
  cluster.deliver();
  return cluster.takeResponses("n1");
}
const membership = (cluster: TestCluster, id = "n1") =>
  cluster.node(id).state.configs.at(-1)?.membership;
const voters = (cluster: TestCluster, id = "n1") =>
  membership(cluster, id)?.voters.map((one) => one.id);

/** Returns a cluster to which a fourth node with an empty log was added. */
function joined(voter: boolean): TestCluster {
  const cluster = withLeader();
  cluster.start(cluster.options("n4"), []);
  expect(change(cluster, { kind: "add", id: name("n4"), address: "n4:1", voter })).toMatchObject([
    { kind: "done", ticket: 5 },
  ]);
  return cluster;
}

describe("raft core: membership", () => {
  it("RA-26 a new voter joins as a learner and is promoted once it has caught up (FC-067)", () => {
    const cluster = withLeader();
    cluster.isolate("n4");
    cluster.cut.add("n1>n4");
    change(cluster, { kind: "add", id: name("n4"), address: "n4:1", voter: true });
    cluster.tick(IDS, 2 * ELECTION);
    expect(voters(cluster)).toEqual(IDS);
    cluster.cut.clear();
    cluster.start(cluster.options("n4"), []);
    cluster.tick([...IDS, "n4"], ELECTION);
    expect(voters(cluster)).toEqual([...IDS, "n4"]);
    expect(membership(cluster)).toMatchObject({ outgoing: [], learners: [] });
    expect(cluster.terms("n4")).toEqual(cluster.terms("n1"));
  });

  it("RA-17 a permanent learner is not promoted and does not count toward quorum (FC-068)", () => {
    const cluster = joined(false);
    cluster.tick([...IDS, "n4"], 2 * ELECTION);
    expect(voters(cluster)).toEqual(IDS);
    cluster.isolate("n2");
    cluster.isolate("n3");
    cluster.propose("n1", 1);
    cluster.tick([...IDS, "n4"], 2);
    expect(cluster.terms("n4")).toEqual(cluster.terms("n1"));
    expect(cluster.takeResponses("n1")).toEqual([]);
  });

  it("RA-17 joint consensus requires both majorities", () => {
    const cluster = withLeader();
    cluster.isolate("n2");
    cluster.isolate("n3", "in");
    cluster.input("n1", {
      kind: "change_members",
      ticket: 5,
      change: { kind: "remove", id: name("n2") },
    });
    cluster.deliver();
    expect(membership(cluster)?.outgoing).toHaveLength(3);
    expect(cluster.takeResponses("n1")).toEqual([]);
    cluster.cut.clear();
    cluster.isolate("n2");
    cluster.tick(["n1", "n3"], 12);
    expect(cluster.takeResponses("n1")).toMatchObject([{ kind: "done", ticket: 5 }]);
    expect(voters(cluster)).toEqual(["n1", "n3"]);
    expect(membership(cluster)?.outgoing).toEqual([]);
  });

  it.each<[string, MemberChange, string]>([
    ["one member twice", { kind: "add", id: name("n2"), address: "x:1", voter: true }, "CONFLICT"],
    ["a stranger", { kind: "remove", id: name("n9") }, "NOT_FOUND"],
    ["a voter's promotion", { kind: "promote", id: name("n2") }, "CONFLICT"],
  ])("RA-19 refuses %s", (_, what, code) => {
    expect(change(withLeader(), what)).toMatchObject([{ kind: "refuse", code, tickets: [5] }]);
  });

  it("RA-19 refuses a second change while one is in progress (FC-063)", () => {
    const cluster = withLeader();
    cluster.isolate("n1");
    cluster.input("n1", {
      kind: "change_members",
      ticket: 4,
      change: { kind: "demote", id: name("n3") },
    });
    expect(change(cluster, { kind: "remove", id: name("n2") })).toMatchObject([
      { kind: "refuse", code: "CONFLICT", tickets: [5] },
    ]);
  });

  it("RA-19 refuses a change until the leader has committed in its term (FC-062)", () => {
    const cluster = new TestCluster(IDS);
    for (const id of IDS) cluster.boot(id, []);
    cluster.droppedKind = "append";
    cluster.elect("n1");
    expect(change(cluster, { kind: "remove", id: name("n2") })).toMatchObject([
      { kind: "refuse", code: "NO_LEADER" },
    ]);
  });

  it("RA-19 refuses to remove the last voter or one that the quorum needs (FC-067, FC-069)", () => {
    const alone = new TestCluster(["n1"]);
    alone.boot("n1", []);
    alone.elect("n1");
    alone.takeResponses("n1");
    expect(change(alone, { kind: "remove", id: name("n1") })).toMatchObject([{ code: "INVALID" }]);
    const cluster = withLeader();
    cluster.isolate("n2");
    cluster.tick(IDS, ELECTION);
    expect(change(cluster, { kind: "remove", id: name("n3") })).toMatchObject([
      { code: "NO_QUORUM" },
    ]);
  });

  it("RA-20 reverts to the previous configuration when its entry is truncated (FC-064)", () => {
    const cluster = withLeader();
    cluster.isolate("n1");
    cluster.input("n1", {
      kind: "change_members",
      ticket: 4,
      change: { kind: "demote", id: name("n3") },
    });
    expect(voters(cluster)).toEqual(["n1", "n2"]);
    cluster.elect("n2");
    expect(cluster.node("n2").state.role).toBe("leader");
    cluster.cut.clear();
    cluster.tick(["n2", "n3", "n1"], 4);
    expect(cluster.node("n1").state.role).toBe("follower");
    expect(voters(cluster)).toEqual(IDS);
  });

  it("RA-20 campaigns with the newest configuration in the log, even if unapplied (FC-065)", () => {
    const cluster = new TestCluster([...IDS, "n4", "n5"]);
    const all = cluster.initialVoters.map((one) => ({ ...one, disk: `${one.id}-disk` }));
    const [old, now] = [all.slice(0, 3), all];
    const one = (index: number, voters: typeof all, outgoing: typeof all) => ({
      index: at(index),
      term: inTerm(1),
      kind: "config" as const,
      payload: encodeMembership({ voters, outgoing, learners: [] }),
    });
    const log = [one(1, old, []), one(2, now, old), one(3, now, [])];
    const node = cluster.start(cluster.options("n1"), log);
    for (const id of ["n2", "n3"]) cluster.start(cluster.options(id), log.slice(0, 1));
    expect(node.state).toMatchObject({ applied: 0, hard: { commit: 0 } });
    cluster.isolate("n3");
    cluster.elect("n1");
    expect(node.state.role).toBe("precandidate");
    cluster.cut.clear();
    cluster.elect("n1");
    expect(node.state.role).toBe("leader");
  });

  it("RA-19 replicates a change as a log entry that survives a restart (FC-066)", () => {
    const cluster = withLeader();
    change(cluster, { kind: "add", id: name("n4"), address: "n4:1", voter: false });
    const index = cluster.node("n1").state.configs.at(-1)?.index as number;
    for (const id of IDS) {
      const payload = encodeMembership(membership(cluster, id) as Membership);
      expect(cluster.node(id).entries[index - 1]).toMatchObject({ kind: "config", payload });
      expect(membership(cluster, id)).toEqual(membership(cluster));
    }
    const before = membership(cluster, "n2");
    cluster.start(cluster.options("n2"), cluster.node("n2").entries);
    expect(membership(cluster, "n2")).toEqual(before);
    expect(before?.learners.map((one) => one.id)).toEqual(["n4"]);
  });

  it("a learner is not promoted before it has the newest membership, however few entries it lacks", () => {
    const cluster = joined(false);
    cluster.cut.add("n1>n4");
    const change = { kind: "promote", id: name("n4") } as const;
    cluster.input("n1", { kind: "change_members", ticket: 6, change });
    cluster.deliver();
    cluster.tick(["n1"]);
    expect(voters(cluster, "n1")).toEqual(IDS);
  });

  it("RA-3 a node that is unaware of its promotion still grants votes (FC-031)", () => {
    const cluster = joined(false);
    cluster.cut.add("n1>n3");
    cluster.input("n1", {
      kind: "change_members",
      ticket: 6,
      change: { kind: "promote", id: name("n4") },
    });
    cluster.deliver();
    cluster.cut.add("n1>n4");
    cluster.tick(["n1"]);
    expect(membership(cluster, "n2")).toMatchObject({ learners: [], outgoing: [{}, {}, {}] });
    expect(membership(cluster, "n4")?.learners.map((one) => one.id)).toEqual(["n4"]);
    cluster.isolate("n1");
    cluster.cut.add("n4>n2");
    cluster.elect("n2");
    expect(cluster.node("n2").state.role).toBe("precandidate");
    cluster.cut.delete("n4>n2");
    cluster.elect("n2");
    expect(cluster.node("n2").state.role).toBe("leader");
    cluster.tick(["n2", "n3", "n4"], 4);
    expect(voters(cluster, "n2")).toEqual([...IDS, "n4"]);
    expect(membership(cluster, "n2")?.outgoing).toEqual([]);
  });

  it("RA-22 a removed leader transfers leadership and stops campaigning (FC-029)", () => {
    const cluster = withLeader();
    expect(change(cluster, { kind: "remove", id: name("n1") })).toMatchObject([{ kind: "done" }]);
    cluster.tick(["n2", "n3"], 2);
    const leaders = IDS.filter((id) => cluster.node(id).state.role === "leader");
    expect(leaders).toHaveLength(1);
    expect(leaders).not.toContain("n1");
    cluster.tick(["n1"], 5 * ELECTION);
    expect(cluster.node("n1").state.role).toBe("follower");
  });

  it.each(["remove", "demote"] as const)(
    "RA-22 after %s, the leader's successor first gets the entries in flight",
    (kind) => {
      const cluster = withLeader();
      cluster.input("n1", { kind: "change_members", ticket: 5, change: { kind, id: name("n1") } });
      while (membership(cluster)?.outgoing.length !== 0) {
        const [{ from, to, body }] = cluster.messages.splice(0, 1);
        cluster.message(from, to, body);
      }
      // A write behind the last configuration reaches only n3.
      const configuration = cluster.messages.splice(0);
      cluster.propose("n1", 1);
      cluster.messages = [...configuration, ...cluster.messages.filter(({ to }) => to === "n3")];
      cluster.deliver();
      cluster.tick(IDS, ELECTION - 1);
      expect(cluster.takeResponses("n1")).toContainEqual(
        expect.objectContaining({ kind: "done", ticket: 5 }),
      );
      expect(IDS.filter((id) => cluster.node(id).state.role === "leader")).toEqual([
        expect.stringMatching(/n[23]/),
      ]);
    },
  );

  it("RA-22 a node removed while partitioned learns of it and stops campaigning (FC-030, FC-070)", () => {
    const cluster = withLeader();
    cluster.isolate("n3");
    change(cluster, { kind: "remove", id: name("n3") });
    cluster.cut.clear();
    const { term } = cluster.node("n1").state.hard;
    cluster.tick(["n3"], 3 * ELECTION);
    expect(cluster.node("n3").state).toMatchObject({
      quiet: true,
      role: "follower",
      hard: { term },
    });
    const { core, state } = cluster.node("n3");
    expect(core.view(state).reason).toBe("removed from the cluster; this process may be stopped");
    expect(cluster.node("n1").state.role).toBe("leader");
  });

  it("RA-26 a voter with a new disk is demoted to learner and then promoted again (FC-071)", () => {
    const cluster = withLeader();
    cluster.propose("n1", 1, 2);
    cluster.deliver();
    cluster.start(cluster.options("n3", { disk: "n3-new" }), []);
    cluster.input("n1", { kind: "unreachable", peer: name("n3") });
    const isReportedAsVoter = () => {
      const { core, state } = cluster.node("n1");
      const { peers, committedVoters } = core.view(state);
      const isConnected = peers.some(({ id, isDisconnected }) => id === "n3" && !isDisconnected);
      return isConnected && committedVoters.includes(name("n3"));
    };
    for (let ticks = 0; !isReportedAsVoter(); ticks += 1) {
      expect(ticks).toBeLessThan(2 * ELECTION);
      cluster.tick(IDS, 1);
    }
    expect(
      membership(cluster)
        ?.voters.map((one) => one.disk)
        .sort(),
    ).toEqual(["n1-disk", "n2-disk", "n3-new"]);
    expect(cluster.terms("n3")).toEqual(cluster.terms("n1"));
  });

  it("RA-18 the bootstrap configuration encodes deterministically and round-trips (FC-072)", () => {
    const one = { id: name("n1"), address: "a:1" };
    const two = { id: name("n2"), address: "b:1" };
    const bytes = encodeMembership(bootstrapMembership([two, one]));
    expect(bytes).toEqual(encodeMembership(bootstrapMembership([one, two])));
    expect(decodeMembership(bytes)).toEqual(bootstrapMembership([one, two]));
    expect(decodeMembership(new Uint8Array([123]))).toBeUndefined();
    expect(decodeMembership(new TextEncoder().encode('{"voters":[]}'))).toBeUndefined();
  });
});

describe("raft core: leader change events", () => {
  const notesOf = (cluster: TestCluster, id: string) =>
    cluster
      .node(id)
      .effects.flatMap((one) => (one.kind === "note" ? [`${one.event}: ${one.reason}`] : []));

  it("RA-42 a new leader reports its predecessor, the cause and the write pause", () => {
    const cluster = withLeader();
    cluster.input("n1", { kind: "transfer", ticket: 6, target: name("n3") });
    cluster.deliver();
    expect(notesOf(cluster, "n3")).toContain("became_leader: n1 handed over");
    cluster.isolate("n3");
    const rest = ["n1", "n2"];
    for (let ticks = 0; ticks < 9 * ELECTION; ticks += 1) cluster.tick(rest, 1);
    const [next] = rest.filter((id) => cluster.node(id).state.role === "leader");
    const all = notesOf(cluster, next as string).join("\n");
    expect(all).toMatch(/^became_leader: n3 has been silent for \d+(\.\d)? s$/m);
    expect(all).toMatch(/^leader_ready: .*; writes paused for \d+(\.\d)? s$/m);
    const { peers } = cluster.node(next as string).core.view(cluster.node(next as string).state);
    expect(peers.find(({ id }) => id === "n3")).toMatchObject({ hasResponded: false });
  });

  it("RA-42 a deposed leader reports its successor, or which peers were silent and for how long", () => {
    const cluster = withLeader();
    cluster.input("n1", { kind: "transfer", ticket: 6, target: name("n3") });
    cluster.deliver();
    expect(notesOf(cluster, "n1")).toContain("became_follower: handed over to n3");
    cluster.isolate("n3");
    cluster.tick(["n3"], 9 * ELECTION);
    const all = notesOf(cluster, "n3").join("\n");
    expect(all).toMatch(/^became_follower: n1 and n2 did not answer for \d+(\.\d)? s$/m);
    expect(all.match(/^became_follower/gm)?.length).toBe(1);
  });
});

describe("raft core: leadership transfer", () => {
  it("RA-40 refuses to step down without a successor, and gives a hint", () => {
    const cluster = withLeader();
    for (const id of ["n2", "n3"])
      expect(change(cluster, { kind: "remove", id: name(id) })).toHaveLength(1);
    const { term } = cluster.node("n1").state.hard;
    cluster.input("n1", { kind: "step_down", ticket: 6 });
    expect(cluster.takeResponses("n1")).toMatchObject([
      {
        code: "NO_QUORUM",
        reason: "no other voter is responding; n1 stays leader",
        hint: "start another voter first: nornicctl member list",
      },
    ]);
    expect(cluster.node("n1").state).toMatchObject({ role: "leader", hard: { term } });
  });

  it("RA-41 refuses to add a member at another member's address", () => {
    const cluster = withLeader();
    const { address } = membership(cluster)?.voters.find(({ id }) => id === "n2") ?? {
      address: "",
    };
    const before = membership(cluster);
    expect(change(cluster, { kind: "add", id: name("n4"), address, voter: true })).toMatchObject([
      { code: "CONFLICT", reason: `${address} is the address of n2` },
    ]);
    expect(membership(cluster)).toBe(before);
  });

  it("RA-27 transfers leadership to the named voter without waiting for a timeout", () => {
    const cluster = withLeader();
    cluster.input("n1", { kind: "transfer", ticket: 6, target: name("n3") });
    cluster.deliver();
    expect(cluster.node("n3").state.role).toBe("leader");
    expect(cluster.takeResponses("n1")).toMatchObject([{ kind: "done", ticket: 6 }]);
  });

  it("RA-27 refuses writes during a transfer, and stays leader if it times out (FC-028)", () => {
    const cluster = withLeader();
    cluster.cut.add("n1>n3");
    cluster.input("n1", { kind: "transfer", ticket: 6, target: name("n3") });
    cluster.propose("n1", 7);
    expect(cluster.takeResponses("n1")).toMatchObject([
      { kind: "refuse", code: "NO_LEADER", tickets: [7] },
    ]);
    cluster.tick(["n1", "n2"], ELECTION);
    expect(cluster.takeResponses("n1")).toMatchObject([
      {
        kind: "refuse",
        code: "CONFLICT",
        tickets: [6],
        reason: "n3 is unreachable; n1 stays leader",
      },
    ]);
    cluster.propose("n1", 8);
    cluster.deliver();
    expect(cluster.takeResponses("n1")).toMatchObject([{ kind: "answer", ticket: 8 }]);
  });

  it("RA-27 refuses a target that is not an active voter (FC-028)", () => {
    const cluster = joined(false);
    cluster.input("n1", { kind: "transfer", ticket: 6, target: name("n4") });
    expect(cluster.takeResponses("n1")).toMatchObject([
      { kind: "refuse", code: "INVALID", tickets: [6] },
    ]);
  });

  it("RA-33 a leader with a full disk transfers leadership to a voter with free space (FC-036)", () => {
    const cluster = withLeader();
    cluster.input("n2", { kind: "disk", low: true });
    cluster.tick(IDS, ELECTION);
    cluster.input("n1", { kind: "disk", low: true });
    cluster.tick(IDS, ELECTION);
    expect(cluster.node("n3").state.role).toBe("leader");
    cluster.propose("n3", 9);
    cluster.deliver();
    expect(cluster.takeResponses("n3")).toMatchObject([{ kind: "answer", ticket: 9 }]);
  });

  it("RA-33 the leader stays when all disks are full", () => {
    const cluster = withLeader();
    for (const id of IDS) cluster.input(id, { kind: "disk", low: true });
    cluster.tick(IDS, 4 * ELECTION);
    expect(cluster.node("n1").state.role).toBe("leader");
  });

  it("RA-27 a stopping leader transfers leadership and refuses further writes", () => {
    const cluster = withLeader();
    cluster.input("n1", { kind: "stop" });
    cluster.deliver();
    expect(IDS.filter((id) => cluster.node(id).state.role === "leader")).not.toContain("n1");
    cluster.propose("n1", 1);
    expect(cluster.takeResponses("n1")).toMatchObject([{ code: "SHUTTING_DOWN" }]);
    expect(cluster.node("n1").state.log.last).toBeGreaterThan(at(1));
  });
});
