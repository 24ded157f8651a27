import { type LogIndex, NO_POSITION, type Position } from "../../../base/index.ts";

/** A load sends a few statements many times. Generated texts must not accumulate. */
const STATEMENTS_MAX = 16;

/**
 * The latest unbroken run of log entries that only create relationships, committed by this node for
 * statements that read none. To those statements, all snapshots from the start of the run are equal.
 *
 * A newer snapshot needs a store commit, which writes every changed page of the adjacency indexes:
 * in a large graph, two pages for each new relationship.
 */
export class RelationshipLoad {
  readonly #statements = new Set<string>();
  /** The run consists of the entries above `#after`, up to `#last`, all in the term of `#last`. */
  #after = 0;
  #last: Position = NO_POSITION;

  record(text: string, { index, term }: Position): void {
    if (term !== this.#last.term || index !== this.#last.index + 1) this.#after = index - 1;
    this.#last = { index, term };
    if (this.#statements.size > STATEMENTS_MAX) this.#statements.clear();
    this.#statements.add(text);
  }

  /** The oldest position that the statement cannot distinguish from this one. */
  oldestLike(text: string | undefined, at: Position): Position {
    return this.#covers(text, at) ? { index: this.#after as LogIndex, term: at.term } : at;
  }

  /** The newest such position. */
  newestLike(text: string | undefined, at: Position): Position {
    return this.#covers(text, at) ? this.#last : at;
  }

  #covers(text: string | undefined, { index, term }: Position): boolean {
    const isInRun = term === this.#last.term && index >= this.#after && index <= this.#last.index;
    return isInRun && text !== undefined && this.#statements.has(text);
  }
}
