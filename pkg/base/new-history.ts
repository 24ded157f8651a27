import type { Position, Term } from "./ids.js";

/**
 * Only histories that began with a restore have terms this high: the first is a Unix time in ms.
 */
const TERMS_FROM = 1_000_000_000_000;
/** A gap between terms that elections and promotions never produce. */
const TERMS_BETWEEN = 10_000;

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
  return Math.max(known + TERMS_BETWEEN, nowMs, TERMS_FROM) as Term;
}

export function isTermOfNewHistory(term: number): boolean {
  return term >= TERMS_FROM;
}

/** @param before - position of the previous entry */
export function beginsHistory({ term }: Pick<Position, "term">, before: Position): boolean {
  return term >= TERMS_FROM && term - before.term >= TERMS_BETWEEN;
}

/**
 * Whether a position belongs to this log's history. A bare index has term 0, and so belongs to the
 * original history.
 * @param histories - the histories that began in this log, oldest first
 */
export function isOfHistory({ index, term }: Position, histories: readonly NewHistory[]): boolean {
  if (term >= TERMS_FROM && histories.length === 0) return false;
  return histories.every((one) => term >= one.term === index >= one.first);
}
