import { expect, it } from "vitest";
import { planQuorumLoss } from "./lost.js";

const voters = ["a", "b", "c", "d", "e"].map((id) => ({ id }));
const log = { last: { index: 10, term: 3 }, members: { membership: { voters } } };
const b = { nodeId: "b", lastIndex: 10, lastTerm: 3 };

it.each([
  ["an equal log", "c,d,e", [b], undefined],
  ["a longer log of an older term", "c,d,e", [{ ...b, lastIndex: 20, lastTerm: 2 }], undefined],
  ["a longer log", "c,d,e", [{ ...b, lastIndex: 11 }], "b has a newer log"],
  [
    "a shorter log of a newer term",
    "c,d,e",
    [{ ...b, lastIndex: 9, lastTerm: 4 }],
    "b has a newer log",
  ],
  ["an earlier release", "c,d,e", [{ ...b, lastTerm: undefined }], "does not report"],
  ["a silent survivor", "c,d,e", [], "start b"],
  ["a recovered survivor", "c,d,e", [{ ...b, isLeader: true }], "has a quorum"],
  ["a remaining majority", "d,e", [b], "has a quorum"],
])("NC-57 a forced recovery beside %s", (_, lost, reports, objection) => {
  const { steps, next } = planQuorumLoss("a", log as never, reports as never, lost.split(","));
  expect(steps?.map(({ args }) => args)).toEqual(objection ? undefined : [["recover", "--yes"]]);
  expect(next).toContain(objection ?? "run doctor on b");
});
