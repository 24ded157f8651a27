import type { Position } from "./ids.ts";

/**
 * One leadership term in a log that has forked. A log forks when a standby is promoted without its
 * primary's last entries. Clients may still present the positions of those lost entries, for
 * example to read their own writes. To recognize such positions, the state machine records every
 * term from the first fork on.
 */
export interface ForkedTerm {
  readonly term: number;
  /** Index of the term's first entry. */
  readonly first: number;
  /**
   * Number of no-op entries that follow the term's first entry, so that the indexes of lost entries
   * are not reused for writes.
   */
  readonly skipped: number;
}

/**
 * Maximum number of terms recorded after a fork. A client's position that is older than all
 * recorded terms cannot be checked, and is assumed not to be lost.
 */
const FORKED_TERMS_MAX = 32;

/**
 * Updates the list of recorded terms for an applied log entry. Recording starts at the first fork,
 * which the new primary signals by beginning its term with an entry of kind `marker`.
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

/**
 * @returns the term of the entry at `index`; undefined if that entry precedes the recorded terms
 */
export function recordedTermAt(index: number, terms: readonly ForkedTerm[]): number | undefined {
  return terms.findLast(({ first }) => first <= index)?.term;
}

/**
 * Whether a client's log position names an entry that was lost in a failover. False for a term that
 * this store has not reached yet. If the client gives only an index, it counts as lost only if it
 * lies in a range that a new primary filled with no-op entries.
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
