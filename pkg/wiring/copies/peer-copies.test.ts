import { expect, it } from "vitest";
import type { History } from "../../replication/history/index.js";
import type { MemberReport } from "../survey-members.js";
import { committedCopy } from "./copy.js";
import { peerCopies } from "./peer-copies.js";
import { selectChain } from "./select-chain.js";

const history: History = {
  origin: { id: "database", first: 1, isFinal: true },
  timelines: [
    { first: 1, term: 2, id: "x", writer: "c", cause: "election" },
    { first: 8, term: 3, id: "y", writer: "a", cause: "election" },
  ],
  last: 10,
};
const own = {
  ...committedCopy({ name: "directory", place: "node", holder: "a" }, "directory", history),
  committed: 5,
};

function reportOf(lastIndex: number, lastTerm: number | undefined, id = "database"): MemberReport {
  const indexes = { firstIndex: 1, lastIndex, commitIndex: 5, appliedIndex: 5 };
  const health = {
    ...indexes,
    mode: "raft",
    nodeId: "b",
    leaderId: null,
    peers: [],
    history: { id },
  };
  return { seed: { address: "b" }, health, report: { lastTerm } } as MemberReport;
}

it.each([
  ["an equal log", 10, 3, "a"],
  ["a longer log of an older term", 20, 2, "a"],
  ["a longer log", 11, 3, "b"],
  ["a longer log of a newer term", 20, 4, "b"],
  ["a shorter log of a newer term", 9, 4, "b"],
])("NC-57 compares with an earlier release that has %s", (_, index, term, holder) => {
  const { copies } = peerCopies(reportOf(index, term), history);
  const { chain, conflicting } = selectChain([own, ...copies]);
  expect([chain.at(-1)?.holder, conflicting]).toEqual([holder, []]);
});

it("does not guess about an earlier release with another database, or without a last term", () => {
  const { copies } = peerCopies(reportOf(11, 3, "other"), history);
  expect(selectChain([own, ...copies]).conflicting).toEqual([own]);
  expect(peerCopies(reportOf(11, undefined), history)).toMatchObject({
    copies: [],
    unknown: [{ name: "b" }],
  });
});

it.each([
  ["that has run", 13, []],
  ["that has not yet run", 11, ["b"]],
])("NC-57 a peer's later writes are given up only by a recovery %s", (_, last, losers) => {
  const term = 1_800_000_000_000;
  const timelines = [
    ...history.timelines,
    { first: 11, term, id: "r", writer: "a", cause: "unknown", lost: ["b"] },
    { first: 12, term: term + 1, id: "z", writer: "a", cause: "restore" },
  ].filter(({ first }) => first <= last);
  const node = committedCopy(own, "directory", { ...history, timelines, last });
  const source = { name: "b/store", place: "peer", holder: "b" } as const;
  const peer = committedCopy(source, "state", { ...history, last: 20 });
  const { losses } = selectChain([node, peer], "a");
  expect(losses.map(({ holder }) => holder)).toEqual(losers);
});
