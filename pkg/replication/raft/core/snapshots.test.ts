import { describe, expect, it } from "vitest";
import {
  at,
  inTerm,
  name,
  TestCluster,
  type TestNode,
} from "../../../../test/support/cores/raft.ts";
import { encodeMembership } from "./membership.ts";

const IDS = ["n1", "n2", "n3"];

/** Gives n3 an uncommitted configuration without n2, followed by one more entry. */
function follower(): { readonly cluster: TestCluster; readonly node: TestNode } {
  const cluster = new TestCluster(IDS);
  const node = cluster.boot("n3", []);
  const voters = (node.state.configs[0]?.membership.voters ?? []).filter(({ id }) => id !== "n2");
  const payload = encodeMembership({ voters, outgoing: [], learners: [] });
  cluster.confirmFirstEntry("n2", "n3", 3);
  cluster.message("n2", "n3", {
    kind: "append",
    term: inTerm(3),
    prevIndex: at(1),
    prevTerm: inTerm(1),
    entries: [
      { index: at(2), term: inTerm(3), kind: "config", payload },
      { index: at(3), term: inTerm(3), kind: "command", payload: new Uint8Array([3]) },
    ],
    commit: at(1),
  });
  expect(node.state.configs.map(({ index }) => index)).toEqual([1, 2]);
  return { cluster, node };
}

/** Delivers a snapshot at that position, by default with the bootstrap configuration. */
function receive(
  cluster: TestCluster,
  node: TestNode,
  index: number,
  term: number,
  known = 0,
): void {
  const config = node.state.configs[known];
  if (config === undefined) throw new Error("a membership is known");
  const position = { index: at(index), term: inTerm(term) };
  const from = name("n1");
  node.effects = [];
  cluster.input("n3", { kind: "snapshot_received", from, term: inTerm(5), position, config });
}

const installs = (node: TestNode) => node.effects.filter(({ kind }) => kind === "install");

function installed(cluster: TestCluster, index: number, term: number): void {
  cluster.input("n3", { kind: "installed", position: { index: at(index), term: inTerm(term) } });
}

const append = (cluster: TestCluster, prevIndex: number, prevTerm: number) => {
  const index = at(prevIndex + 1);
  cluster.message("n1", "n3", {
    kind: "append",
    term: inTerm(5),
    prevIndex: at(prevIndex),
    prevTerm: inTerm(prevTerm),
    entries: [{ index, term: inTerm(5), kind: "command", payload: new Uint8Array([9]) }],
    commit: index,
  });
};

describe("raft core: snapshot install over an existing log", () => {
  it("RA-21 drops an uncommitted configuration together with the discarded tail (FC-058)", () => {
    const { cluster, node } = follower();
    receive(cluster, node, 9, 5);
    installed(cluster, 9, 5);
    const [config, ...others] = node.state.configs;
    expect(others).toEqual([]);
    expect(config?.membership.voters.map(({ id }) => id)).toEqual(IDS);
  });

  it("RA-21 discards the tail if the term at the snapshot index differs (FC-061)", () => {
    const { cluster, node } = follower();
    receive(cluster, node, 2, 5);
    expect(installs(node)).toMatchObject([{ keepTail: false }]);
    installed(cluster, 2, 5);
    expect(node.state.log).toEqual({ base: { index: 2, term: 5 }, runs: [], last: 2 });
    expect(node.state.configs.map(({ index }) => index)).toEqual([1]);
    append(cluster, 2, 5);
    expect(node.state).toMatchObject({ lost: false, hard: { commit: 3 }, applied: 3 });
  });

  it("RA-21 keeps the tail if the term at the snapshot index matches (FC-061)", () => {
    const { cluster, node } = follower();
    receive(cluster, node, 2, 3, 1);
    expect(installs(node)).toMatchObject([{ keepTail: true }]);
    installed(cluster, 2, 3);
    expect(node.state.log).toEqual({
      base: { index: 2, term: 3 },
      runs: [{ first: 3, term: 3 }],
      last: 3,
    });
    append(cluster, 3, 3);
    expect(node.state).toMatchObject({ lost: false, hard: { commit: 4 }, applied: 4 });
  });
});
