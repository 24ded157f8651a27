import type { LogIndex } from "../../base/index.ts";

interface CommitSample {
  readonly index: LogIndex;
  readonly atMs: number;
}

const SAMPLES_MAX = 1_024;

/**
 * Records when this node learned of each commit index, so that replication lag can be reported in
 * milliseconds as well as in entries. Times are accurate to one timer tick, and older samples are
 * progressively downsampled.
 */
export class CommitTimes {
  #samples: CommitSample[] = [];

  record(commit: LogIndex, nowMs: number): void {
    if (commit <= (this.#samples.at(-1)?.index ?? 0)) return;
    this.#samples.push({ index: commit, atMs: nowMs });
    if (this.#samples.length > SAMPLES_MAX)
      this.#samples = this.#samples.filter((_, at) => at % 2 === 0);
  }

  /**
   * @returns the milliseconds since this node first learned that an entry after `index` was
   * committed; 0 if no later entry is committed
   */
  behindMs(index: LogIndex, nowMs: number): number {
    const sample = this.#samples[this.#firstAfter(index)];
    return sample === undefined ? 0 : Math.max(0, Math.round(nowMs - sample.atMs));
  }

  /**
   * Returns the array position of the first sample above `index`. Uses binary search, because it
   * runs after every step of the core.
   */
  #firstAfter(index: LogIndex): number {
    let [low, high] = [0, this.#samples.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#samples[middle] as CommitSample).index > index) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}
