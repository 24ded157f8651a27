import { describe, expect, it } from "vitest";
import { DEFAULT_TICKS } from "../../../../test/support/cores/raft.ts";
import { type NodeId, type Position, toLogIndex, toTerm } from "../../../base/index.ts";
import type { Entry } from "../../ports/index.ts";
import type { RaftInput } from "./effects.ts";
import { decodeMembership } from "./membership.ts";
import { DEFAULT_RAFT_LIMITS, type RaftOptions } from "./options.ts";
import type { RaftState } from "./state.ts";
import { createRaftCore } from "./step.ts";

const id = (name: string) => name as NodeId;
const at = (index: number, term: number): Position => ({
  index: toLogIndex(index),
  term: toTerm(term),
});
const initialVoter = (name: string) => ({ id: id(name), address: `${name}:7688` });

interface Disk {
  readonly term: number;
  readonly votedFor?: string;
  readonly epoch?: number;
  readonly commit?: number;
  readonly base: Position;
  readonly last: Position;
}

/**
 * Starts a bootstrapping node on `disk` and returns what it persists within three election
 * timeouts.
 */
function start(disk: Disk, overrides: Partial<RaftOptions> = {}) {
  const core = createRaftCore({
    id: id("n1"),
    disk: "disk-n1",
    seed: 1,
    bootstrap: true,
    initialVoters: [initialVoter("n1")],
    ticks: DEFAULT_TICKS,
    limits: DEFAULT_RAFT_LIMITS,
    ...overrides,
  });
  const { base, last } = disk;
  const written: Entry[] = [];
  const contacted: string[] = [];
  const queued: RaftInput[] = [
    {
      kind: "recovered",
      hard: {
        term: toTerm(disk.term),
        votedFor: disk.votedFor === undefined ? null : id(disk.votedFor),
        commit: toLogIndex(disk.commit ?? base.index),
        epoch: disk.epoch ?? 0,
      },
      base,
      last,
      applied: base,
      terms:
        last.index === base.index
          ? []
          : [{ first: toLogIndex(base.index + 1), term: toTerm(last.term) }],
      configs: [],
    },
  ];
  let state: RaftState = core.initial;
  for (let ticks = 0; ticks < 3 * DEFAULT_TICKS.electionTicks;) {
    const next = queued.shift();
    if (next === undefined) ticks += 1;
    const step = core.step(state, next ?? { kind: "tick" });
    core.assertInvariants(step.state);
    state = step.state;
    for (const effect of step.effects) {
      if (effect.kind === "persist") {
        written.push(...effect.entries);
        queued.push({ kind: "persisted", seq: effect.seq, upTo: state.log.last });
      } else if (effect.kind === "apply") {
        queued.push({ kind: "applied", upTo: { index: effect.upTo, term: state.hard.term } });
      } else if (effect.kind === "send") contacted.push(effect.to);
    }
  }
  return { state, written, contacted: [...new Set(contacted)] };
}

const EMPTY = at(0, 0);

describe("bootstrap over an existing log", () => {
  it("RA-32 a sole initial voter keeps its log and commits all of it in a later term (FC-161)", () => {
    const { state, written } = start({ term: 1, base: EMPTY, last: at(7, 1), commit: 4 });
    expect(written.map(({ index, term, kind }) => [index, term, kind])).toEqual([
      [8, 2, "config"],
      [9, 3, "noop"],
    ]);
    expect(decodeMembership((written[0] as Entry).payload)).toEqual({
      voters: [{ id: "n1", address: "n1:7688", disk: "disk-n1" }],
      outgoing: [],
      learners: [],
    });
    expect(state).toMatchObject({ role: "leader", applied: 9, hard: { commit: 9 } });
  });

  it("RA-32 bootstraps over a compacted log", () => {
    const { state, written } = start({ term: 1, base: at(5, 1), last: at(7, 1) });
    expect(written[0]).toMatchObject({ index: 8, term: 2, kind: "config" });
    expect(state).toMatchObject({ role: "leader", hard: { commit: 9 } });
  });

  it("RA-32 a former HA primary bootstraps over its log; its epoch owner is not a vote (FC-161)", () => {
    const pair = { term: 4, votedFor: "n1", epoch: 4, base: EMPTY, last: at(7, 4) };
    const { state, written } = start(pair);
    expect(written[0]).toMatchObject({ index: 8, term: 5, kind: "config" });
    expect(state).toMatchObject({ role: "leader", applied: 9, hard: { commit: 9, epoch: 4 } });
    const later = start({ ...pair, term: 6, votedFor: "n2" });
    expect([later.written, later.state.role]).toEqual([[], "follower"]);
  });

  it("RA-32 does not bootstrap over existing entries with several initial voters", () => {
    const initialVoters = ["n1", "n2", "n3"].map(initialVoter);
    const { state, written, contacted } = start(
      { term: 1, base: EMPTY, last: at(7, 1) },
      { initialVoters },
    );
    expect([written, contacted, state.role]).toEqual([[], [], "follower"]);
  });

  it("RA-32 does not bootstrap after voting, or after losing committed entries", () => {
    const voted = start({ term: 4, votedFor: "n1", base: EMPTY, last: at(7, 1) });
    expect([voted.written, voted.state.role]).toEqual([[], "follower"]);
    const lost = start({ term: 1, commit: 9, base: EMPTY, last: at(7, 1) });
    expect([lost.written, lost.state.role]).toEqual([[], "follower"]);
  });

  it("RA-18 bootstraps an existing but empty data directory like a new one", () => {
    const initialVoters = ["n1", "n2", "n3"].map(initialVoter);
    const { written, contacted } = start({ term: 1, base: EMPTY, last: EMPTY }, { initialVoters });
    expect(written).toMatchObject([{ index: 1, term: 1, kind: "config" }]);
    expect(contacted).toEqual(["n2", "n3"]);
  });
});
