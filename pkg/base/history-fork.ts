import type { Position } from "./ids.js";

/**
 * One term of a log that has forked: a standby was promoted without the last entries of its primary,
 * and clients may hold positions of those entries. A store records every term from its first fork on.
 */
export interface ForkedTerm {
  readonly term: number;
  /** Index of the term's first entry. */
  readonly first: number;
  /** Number of no-op entries after the first, which prevent reuse of the lost entries' indexes. */
  readonly skipped: number;
}

/** Terms that a store records. A position before the oldest is accepted unchecked. */
const FORKED_TERMS_MAX = 32;

/**
 * Only the primary of a forked history begins its term with a marker.
 * @param before - position of the previous entry
 * @returns the recorded terms after `entry` is applied
 */
export function recordTerm(
  terms: readonly ForkedTerm[],
  entry: Position & { readonly kind: string },
  before: Position,
): readonly ForkedTerm[] {
  const { index, term, kind } = entry;
  if (term !== before.term) {
    if (terms.length === 0 && (kind !== "marker" || before.index === 0)) return terms;
    return [...terms, { term, first: index, skipped: 0 }].slice(-FORKED_TERMS_MAX);
  }
  if (kind !== "noop") return terms;
  const last = terms.at(-1);
  if (last === undefined || index !== last.first + last.skipped + 1) return terms;
  return [...terms.slice(0, -1), { ...last, skipped: last.skipped + 1 }];
}

/** @returns the term of the entry; undefined when it precedes the recorded terms */
export function recordedTermAt(index: number, terms: readonly ForkedTerm[]): number | undefined {
  return terms.findLast(({ first }) => first <= index)?.term;
}

/**
 * Whether the position names an entry that a failover has lost. A position of a term that this store
 * has not reached cannot be judged yet. An index without a term is recognised in skipped ranges only.
 */
export function isLost(at: Position | number, terms: readonly ForkedTerm[]): boolean {
  if (typeof at === "number") {
    return terms.some(({ first, skipped }) => at >= first && at < first + skipped);
  }
  const [oldest, newest] = [terms[0], terms.at(-1)];
  if (oldest === undefined || newest === undefined || at.term > newest.term) return false;
  const term = recordedTermAt(at.index, terms);
  return term === undefined ? at.term >= oldest.term : term !== at.term;
}
