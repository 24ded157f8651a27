import type { LogIndex } from "../../base/index.js";

interface Mark {
  readonly index: LogIndex;
  readonly atMs: number;
}

const MARKS_MAX = 1_024;

/**
 * Records when this node learned of each commit index, at tick resolution, to convert a lag in
 * entries to milliseconds. Older samples are progressively downsampled.
 */
export class CommitTimes {
  #marks: Mark[] = [];

  note(commit: LogIndex, nowMs: number): void {
    if (commit <= (this.#marks.at(-1)?.index ?? 0)) return;
    this.#marks.push({ index: commit, atMs: nowMs });
    if (this.#marks.length > MARKS_MAX) this.#marks = this.#marks.filter((_, at) => at % 2 === 0);
  }

  /** @returns how long an entry after `index` has been known to be committed; 0 if there is none */
  behindMs(index: LogIndex, nowMs: number): number {
    const mark = this.#marks[this.#firstAfter(index)];
    return mark === undefined ? 0 : Math.max(0, Math.round(nowMs - mark.atMs));
  }

  /** Binary search, because this runs after every step. */
  #firstAfter(index: LogIndex): number {
    let [low, high] = [0, this.#marks.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#marks[middle] as Mark).index > index) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}
