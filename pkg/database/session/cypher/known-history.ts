import type { Position } from "../../../base/index.ts";
import type { Bookmark } from "../../../replication/index.ts";

/** The part of the log that this node's transactions have seen, in the latest term that they saw. */
export class KnownHistory {
  #last: Position | undefined;
  /** That of a valid bookmark of this term. */
  #timeline: string | undefined;

  /** Records a commit, or a read barrier and the bookmark that it accepted. */
  observe({ index, term }: Position, accepted?: Bookmark): void {
    if (term !== this.#last?.term) this.#timeline = undefined;
    if (term !== this.#last?.term || index > this.#last.index) this.#last = { index, term };
    if (accepted?.term === term) this.#timeline = accepted.timeline;
  }

  hasReachedTerm(term: number): boolean {
    return this.#last !== undefined && this.#last.term >= term;
  }

  /** Whether a barrier would accept the bookmark without waiting, unless the term has changed since. */
  includes(bookmark: Bookmark | undefined): boolean {
    if (bookmark === undefined || this.#last === undefined) return this.#last !== undefined;
    const { index, term, timeline, others = [] } = bookmark;
    const isSeen = term === this.#last.term && index <= this.#last.index;
    return isSeen && timeline === this.#timeline && others.every((one) => this.includes(one));
  }
}
