/** Decides from two histories whether a recovery in one has superseded the other. Pure. */

import { beginsHistory, toLogIndex, toTerm } from "../../base/index.ts";
import type { HistoryConflict } from "../health-types.ts";
import { compareHistories, type History, type Timeline } from "./history.ts";

export type SupersededSide = HistoryConflict["superseded"];

/** The newest recovery that declared members lost. */
export function lastRecoveryOf(timelines: readonly Timeline[]): Timeline | undefined {
  return timelines.findLast(({ lost }) => lost !== undefined);
}

/** The timelines after `index` that a restore or a recovery began, instead of an election. */
export function forcedAfter({ timelines }: History, index: number): readonly Timeline[] {
  return timelines.filter(({ first, term, lost }, at) => {
    if (first <= index) return false;
    const before = { index: toLogIndex(first - 1), term: toTerm(timelines[at - 1]?.term ?? term) };
    return lost !== undefined || beginsHistory({ term: toTerm(term) }, before);
  });
}

/** HI-13: returns the side that the other has declared lost. Terms and node counts play no part. */
export function supersededSide(own: History, peer: History): SupersededSide {
  if (own.origin === null || peer.origin === null) return undefined;
  if (!lastRecoveryOf(own.timelines) && !lastRecoveryOf(peer.timelines)) return undefined;
  const { kind, common } = compareHistories(own, peer);
  if (kind === "foreign") return undefined;
  const ours = forcedAfter(own, common);
  const theirs = forcedAfter(peer, common);
  if (declaresLost(ours, theirs)) return declaresLost(theirs, ours) ? "both" : "peer";
  return declaresLost(theirs, ours) ? "own" : undefined;
}

/** A branch that began with a restore may be a test copy or a rollback, so it neither wins nor loses. */
function declaresLost(winner: readonly Timeline[], loser: readonly Timeline[]): boolean {
  if (winner[0]?.lost === undefined) return false;
  if (loser.length === 0) return true;
  const survivor = loser[0]?.lost && lastRecoveryOf(loser)?.writer;
  return winner.some(({ lost }) => lost?.some((id) => id === survivor));
}
