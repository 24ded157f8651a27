import type { LogIndex } from "../../../base/index.ts";
import { firstOfTerm, type LogTerms, termAt } from "../../progress/index.ts";
import type { EpochTable } from "../messages.ts";

/**
 * Returns the epoch table: the first log index of each of the newest `runsMax` epochs. A standby
 * compares it with its own log to find where the two diverge. The table always reaches back to
 * index `applied`, because a standby that installs a snapshot resumes there. It therefore exceeds
 * `runsMax` epochs if the primary has started more than that many without committing an entry.
 */
export function epochTableOf(log: LogTerms, runsMax: number, applied: LogIndex): EpochTable {
  const { runs, base, last } = log;
  const holding = runs.findLastIndex(({ first }) => first <= applied);
  const from = Math.max(0, Math.min(runs.length - runsMax, holding));
  const kept = runs.slice(from);
  const before = runs[from - 1];
  if (before === undefined || kept[0] === undefined) return { base, runs, last };
  return { base: { index: (kept[0].first - 1) as LogIndex, term: before.term }, runs: kept, last };
}

/**
 * The last index that two logs share. Entries with the same index and epoch imply identical
 * prefixes. Null if the divergence point lies in the compacted part of either log.
 */
export function commonIndex(a: LogTerms, b: LogTerms): LogIndex | null {
  let index = Math.min(a.last, b.last) as LogIndex;
  for (;;) {
    const termA = termAt(a, index);
    const termB = termAt(b, index);
    if (termA === undefined || termB === undefined) return null;
    if (termA === termB) return index;
    const higher = termA > termB ? a : b;
    if (index <= higher.base.index) return null;
    index = (firstOfTerm(higher, index) - 1) as LogIndex;
  }
}
