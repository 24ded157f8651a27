import { expect, it } from "vitest";
import { fenceOf, replacesFence } from "./fence.ts";
import type { History, Timeline } from "./history.ts";
import { supersededSide } from "./supersession.ts";

/** Ten common entries, then ten for each event: `elect ID`, `restore ID` or `recover ID LOST…`. */
function branch(...events: readonly string[]): History {
  const timelines: Timeline[] = [{ first: 1, term: 1, id: "0", writer: "a", cause: "election" }];
  for (const id of events) {
    const [kind, writer, ...lost] = id.split(" ");
    const { first, term } = timelines.at(-1);
    const next = { first: first + 10, term: term + (kind === "elect" ? 1 : 2e12), id, writer };
    timelines.push({ ...next, cause: "unknown", ...(kind === "recover" && { lost }) });
  }
  return { origin: { id: "db", first: 1, isFinal: true }, timelines, last: 10 * timelines.length };
}

const RECOVERY = "recover c a b";

it.each([
  ["an old member that is behind", [RECOVERY], [], "peer"],
  ["an old group that has a new leader", [RECOVERY], ["elect b", "elect new"], "peer"],
  ["a follower of the recovery", [RECOVERY, "elect c"], [RECOVERY], undefined],
  ["a later recovery", [RECOVERY, "elect c"], [RECOVERY, "recover a c"], "own"],
  ["a recovery whose node was lost", ["recover d a b c"], [RECOVERY], "peer"],
  ["mutual recoveries", [RECOVERY], ["elect a", "recover a b c"], "both"],
  ["a restored copy", ["restore c"], ["elect a"], undefined],
  ["a recovery drill on a restored copy", ["restore c", RECOVERY], ["elect a"], undefined],
  ["a rollback to before the recovery", [RECOVERY], ["restore a"], undefined],
])("HI-13 judges %s", (_, own, peer, side) => {
  expect(supersededSide(branch(...own), branch(...peer))).toBe(side);
  expect(supersededSide(branch(...peer), branch(...own))).toBe(
    { own: "peer", peer: "own", both: "both" }[side],
  );
});

it("HI-13 a recovery supersedes neither another database nor an empty node", () => {
  const timelines = [{ ...branch().timelines[0], id: "other" }];
  const foreign = { origin: { id: "other", first: 1, isFinal: true }, timelines, last: 10 };
  for (const other of [foreign, { origin: null, timelines: [], last: 0 }])
    expect(supersededSide(other, branch(RECOVERY))).toBeUndefined();
});

it.each([
  [10, 10, "behind"],
  [11, 10, "superseded"],
  [10, 11, "superseded"],
])(
  "HI-14 after a fork at 10, commit index %i and last write %i mean %s",
  (commit, write, state) => {
    const own = { history: branch("elect a"), commit, lastWrite: () => write };
    expect(fenceOf(own, branch(RECOVERY))?.state).toBe(state);
  },
);

it("HI-14 a superseded node follows a recovery that keeps its side, and does not go back", () => {
  const own = { history: branch("elect a"), commit: 20, lastWrite: () => 20 };
  const first = fenceOf(own, branch(RECOVERY));
  const second = fenceOf(own, branch("elect a", "recover a c"));
  expect([replacesFence(second, first), replacesFence(first, second)]).toEqual([true, false]);
});
