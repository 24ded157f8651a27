import { expect, it } from "vitest";
import type { History } from "../../replication/history/index.ts";
import type { MemberReport } from "../survey-members.ts";
import { committedCopy } from "./copy.ts";
import { peerCopies } from "./peer-copies.ts";
import { selectChain } from "./select-chain.ts";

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

it("NC-57 does not guess about a peer that has not reported its log", () => {
  const health = { mode: "raft", nodeId: "b", leaderId: null, lastIndex: 11 };
  expect(peerCopies({ seed: { address: "b" }, health } as MemberReport)).toMatchObject({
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
