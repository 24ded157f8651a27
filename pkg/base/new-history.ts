import type { Position, Term } from "./ids.js";

/**
 * Only histories that began with a restore have terms this high: the first is a Unix time in ms.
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

/** @returns the first term of a new history, which no entry of another history has */
export function termOfNewHistory(known: Term, nowMs: number): Term {
  return Math.max(known + NEW_HISTORY_TERM_GAP, nowMs, NEW_HISTORY_TERM_MIN) as Term;
}

export function isTermOfNewHistory(term: number): boolean {
  return term >= NEW_HISTORY_TERM_MIN;
}

/** @param before - position of the previous entry */
export function beginsHistory({ term }: Pick<Position, "term">, before: Position): boolean {
  return term >= NEW_HISTORY_TERM_MIN && term - before.term >= NEW_HISTORY_TERM_GAP;
}

/**
 * Whether a position belongs to this log's history. A bare index has term 0, and so belongs to the
 * original history.
 * @param histories - the histories that began in this log, oldest first
 */
export function belongsToHistory(
  { index, term }: Position,
  histories: readonly NewHistory[],
): boolean {
  if (term >= NEW_HISTORY_TERM_MIN && histories.length === 0) return false;
  return histories.every((one) => term >= one.term === index >= one.first);
}
