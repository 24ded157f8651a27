import type { Position, Term } from "./ids.ts";

/**
 * Lowest term of a new log timeline, which begins after a restore from a snapshot. A timeline's
 * first term is normally the Unix time in milliseconds, far above any term that elections reach.
 */
const NEW_HISTORY_TERM_MIN = 1_000_000_000_000;
/**
 * Minimum increase in term that identifies the start of a new timeline. Elections and promotions
 * never produce a gap this large.
 */
const NEW_HISTORY_TERM_GAP = 10_000;

/**
 * The start of a new log timeline, as in PostgreSQL. A timeline begins after a restore from a
 * snapshot, or after a forced recovery from quorum loss. Indexes are then reused, and an entry's
 * term identifies its timeline.
 */
export interface NewHistory {
  /** Index of the first entry of the new timeline. */
  readonly first: number;
  readonly term: number;
}

/**
 * Returns the first term of a new log timeline, chosen so that no entry of another timeline has
 * that term.
 */
export function termOfNewHistory(known: Term, nowMs: number): Term {
  return Math.max(known + NEW_HISTORY_TERM_GAP, nowMs, NEW_HISTORY_TERM_MIN) as Term;
}

export function isTermOfNewHistory(term: number): boolean {
  return term >= NEW_HISTORY_TERM_MIN;
}

/**
 * Whether an entry with this term starts a new log timeline (see `NewHistory`).
 * @param before - position of the previous entry
 */
export function beginsHistory({ term }: Pick<Position, "term">, before: Position): boolean {
  return term >= NEW_HISTORY_TERM_MIN && term - before.term >= NEW_HISTORY_TERM_GAP;
}

/**
 * Whether a log position (index and term) lies on this log's timeline. A position given as a bare
 * index has term 0, and so belongs to the timeline that preceded any switch.
 * @param histories - the timeline switches in this log, oldest first
 */
export function belongsToHistory(
  { index, term }: Position,
  histories: readonly NewHistory[],
): boolean {
  if (term >= NEW_HISTORY_TERM_MIN && histories.length === 0) return false;
  return histories.every((one) => term >= one.term === index >= one.first);
}
