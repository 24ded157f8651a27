import type { Position, Term } from "./ids.js";

/** Only histories that began with a copy have such terms: the first one is the time, in milliseconds. */
const TERMS_FROM = 1_000_000_000_000;
/** More than elections and promotions ever pass over. */
const TERMS_BETWEEN = 10_000;

/**
 * Where a log went on from a copy, or without members that may have had more. The same indexes were
 * used before for entries that are gone; the term tells which ones are meant.
 */
export interface NewHistory {
  /** Index of the first entry that is not the old history's. */
  readonly first: number;
  readonly term: number;
}

/** @returns the term to go on with, which no entry of another history has */
export function termOfNewHistory(known: Term, nowMs: number): Term {
  return Math.max(known + TERMS_BETWEEN, nowMs, TERMS_FROM) as Term;
}

export function isTermOfNewHistory(term: number): boolean {
  return term >= TERMS_FROM;
}

/** @param before - the entry before it */
export function beginsHistory({ term }: Pick<Position, "term">, before: Position): boolean {
  return term >= TERMS_FROM && term - before.term >= TERMS_BETWEEN;
}

/**
 * False for a position of another history. An index alone has term 0: that is how it is known in
 * stores that never went on from a copy.
 * @param histories - all that began in this log, oldest first
 */
export function isOfHistory({ index, term }: Position, histories: readonly NewHistory[]): boolean {
  if (term >= TERMS_FROM && histories.length === 0) return false;
  return histories.every((one) => term >= one.term === index >= one.first);
}
