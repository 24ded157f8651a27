/** Narrows each copy by what the other copies show about it. Pure. */

import { beginsHistory, toLogIndex, toTerm } from "../../base/index.ts";
import {
  compareHistories,
  HISTORY_RULES,
  type History,
  historyUpTo,
  timelineAt,
} from "../../replication/history/index.ts";
import type { Copy } from "./copy.ts";

const lastTermOf = ({ history }: Copy): number => history.timelines.at(-1)?.term ?? 0;

export function reconcile(found: readonly Copy[]): readonly Copy[] {
  // A commit outranks a term: an entry of an older term can still be committed by a later leader.
  let copies = cutAtForks(
    withExactLastWrites(found),
    (copy, other, common) => other.committed > common && mayBeReplaced(copy, other, common),
  );
  copies = cutAtForks(
    copies,
    (copy, other, common) =>
      lastTermOf(other) > lastTermOf(copy) && mayBeReplaced(copy, other, common),
  );
  // An operator has already given up what set-aside data has in conflict with the data in use.
  copies = cutAtForks(
    copies,
    (copy, other) =>
      copy.place === "set-aside" && other.place !== "set-aside" && other.lastWrite > 0,
  );
  // The same holds for a member that an earlier recovery has superseded, and that awaits its rejoin.
  copies = cutAtForks(
    copies,
    (copy, other) =>
      copy.place === "peer" &&
      other.place === "node" &&
      HISTORY_RULES.supersededSide(copy.history, beforePendingRecovery(other.history)) === "own",
  );
  return withExactLastWrites(copies);
}

/** Omits the recoveries at the end of a history, after which no leader has written. */
export function beforePendingRecovery(history: History): History {
  const { timelines } = history;
  const pending = timelines[timelines.findLastIndex(({ lost }) => lost === undefined) + 1];
  return pending === undefined ? history : historyUpTo(history, pending.first - 1);
}

/** The part of a copy up to `index`. Only entries can be used in part. */
export function copyUpTo(copy: Copy, index: number): Copy {
  if (index >= copy.history.last) return copy;
  return {
    ...copy,
    kind: copy.kind === "entries" && copy.after < index ? "entries" : "evidence",
    history: historyUpTo(copy.history, index),
    committed: Math.min(copy.committed, index),
    lastWrite: Math.min(copy.lastWrite, index),
  };
}

function cutAtForks(
  copies: readonly Copy[],
  yields: (copy: Copy, other: Copy, common: number) => boolean,
): Copy[] {
  return copies.map((copy) => {
    let end = copy.history.last;
    for (const other of copies) {
      const { common } = compareHistories(copy.history, other.history);
      if (common < Math.min(end, other.history.last) && yields(copy, other, common)) end = common;
    }
    return copyUpTo(copy, end);
  });
}

/** An election replaces only entries that were never committed, and so never acknowledged. */
function mayBeReplaced(copy: Copy, other: Copy, common: number): boolean {
  const [own, theirs] = [copy, other].map(({ history }) => timelineAt(history, common + 1)?.term);
  if (common === 0 || copy.committed > common || own === theirs) return false;
  return hasOnlyElections(copy.history, common) && hasOnlyElections(other.history, common);
}

function hasOnlyElections({ timelines }: History, after: number): boolean {
  return timelines.every(({ first, term, cause }, at) => {
    if (first <= after || cause === "election") return true;
    const before = { index: toLogIndex(first - 1), term: toTerm(timelines[at - 1]?.term ?? term) };
    return cause === "unknown" && !beginsHistory({ term: toTerm(term) }, before);
  });
}

/** A state does not show which entries were writes, but a log with the same entries does. */
function withExactLastWrites(copies: readonly Copy[]): Copy[] {
  const descending = copies.toSorted((a, b) => b.lastWrite - a.lastWrite);
  return copies.map((copy) => {
    let { lastWrite } = copy;
    for (const other of descending) {
      if (other.lastWrite >= lastWrite || other.history.last < lastWrite) continue;
      if (compareHistories(copy.history, other.history).common >= lastWrite)
        lastWrite = other.lastWrite;
    }
    return { ...copy, lastWrite };
  });
}
