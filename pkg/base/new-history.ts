import type { Position, Term } from "./ids.js";

/**
 * Lowest term of a log that continues from a restore (see `NewHistory`). The first such term is
 * normally the Unix time in milliseconds, far above any term that elections reach.
 */
const NEW_HISTORY_TERM_MIN = 1_000_000_000_000;
/** A gap between terms that elections and promotions never produce. */
const NEW_HISTORY_TERM_GAP = 10_000;

/**
 * The start of a new history, like a PostgreSQL timeline. One begins when a log continues from a
 * restored snapshot, or without members that may have had more entries. Indexes are then reused,
 * and the term identifies the history that an entry belongs to.
 */
export interface NewHistory {
  /** Index of the first entry of the new history. */
  readonly first: number;
  readonly term: number;
}

/** @returns the first term of a `NewHistory`, chosen so that no entry of another timeline has it */
export function termOfNewHistory(known: Term, nowMs: number): Term {
  return Math.max(known + NEW_HISTORY_TERM_GAP, nowMs, NEW_HISTORY_TERM_MIN) as Term;
}

export function isTermOfNewHistory(term: number): boolean {
  return term >= NEW_HISTORY_TERM_MIN;
}

/**
 * Whether an entry with this term is the first of a `NewHistory`.
 * @param before - position of the previous entry
 */
export function beginsHistory({ term }: Pick<Position, "term">, before: Position): boolean {
  return term >= NEW_HISTORY_TERM_MIN && term - before.term >= NEW_HISTORY_TERM_GAP;
}

/**
 * Whether a position lies on this log's timeline (see `NewHistory`). An index given without a term
 * has term 0, and so belongs to the original timeline.
 * @param histories - the timeline switches in this log, oldest first
 */
export function belongsToHistory(
  { index, term }: Position,
  histories: readonly NewHistory[],
): boolean {
  if (term >= NEW_HISTORY_TERM_MIN && histories.length === 0) return false;
  return histories.every((one) => term >= one.term === index >= one.first);
}
