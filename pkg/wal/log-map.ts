import { invariant, type LogIndex, NO_POSITION, type Position, type Term } from "../base/index.ts";
import type { LogOutline } from "../replication/ports/index.ts";
import { LOG_LIMITS } from "./limits.ts";

/** Consecutive entries within one segment, with a sparse index of their offsets. */
interface Run {
  readonly sequence: number;
  first: number;
  last: number;
  readonly indexes: number[];
  readonly offsets: number[];
}

type TermRun = LogOutline["terms"][number];

/**
 * Where to find an entry on disk: its segment, the offset at which to start scanning, and the index
 * of the last entry stored consecutively after it.
 */
export interface EntryLocation {
  readonly sequence: number;
  /** Log index of the entry at `offset`. It is at or before the requested index. */
  readonly index: number;
  readonly offset: number;
  readonly lastInRun: number;
}

/**
 * In-memory index of the locations and terms of the live (neither truncated nor compacted) entries.
 * It holds one item per segment, per term and per 64 KiB of log. Items ascend by both log index and
 * segment, so truncation only pops from the end.
 */
export class LogMap {
  #base: Position = NO_POSITION;
  #lastIndex = 0;
  #lastTerm = 0;
  /** Every step and message reads the last position, so its object is reused. */
  #last: Position = NO_POSITION;
  #runs: Run[] = [];
  #terms: TermRun[] = [];
  /** Indexes of the membership (`config`) entries still in the log, ascending. */
  #configs: LogIndex[] = [];
  #runOpen = false;

  get base(): Position {
    return this.#base;
  }
  get last(): Position {
    if (this.#last.index !== this.#lastIndex || this.#last.term !== this.#lastTerm)
      this.#last = { index: this.#lastIndex as LogIndex, term: this.#lastTerm as Term };
    return this.#last;
  }
  get lastIndex(): number {
    return this.#lastIndex;
  }
  get lastTerm(): number {
    return this.#lastTerm;
  }

  reset(base: Position): void {
    this.#base = base;
    this.#lastIndex = base.index;
    this.#lastTerm = base.term;
    this.#runs = [];
    this.#terms = [];
    this.#configs = [];
    this.#runOpen = false;
  }

  /** Marks the entry just added as a `config` entry. */
  markConfig(): void {
    this.#configs.push(this.#lastIndex as LogIndex);
  }

  /** Adds the entry that follows the last one, stored at `offset` in segment `sequence`. */
  add(sequence: number, index: number, term: number, offset: number): void {
    const run = this.#runs.at(-1);
    if (this.#runOpen && run !== undefined && run.sequence === sequence) {
      run.last = index;
      if (offset - (run.offsets.at(-1) as number) >= LOG_LIMITS.sparseBytes) {
        run.indexes.push(index);
        run.offsets.push(offset);
      }
    } else {
      this.#runs.push({ sequence, first: index, last: index, indexes: [index], offsets: [offset] });
      this.#runOpen = true;
    }
    if (term !== this.#lastTerm || this.#terms.length === 0) {
      if (this.#terms.at(-1)?.term !== term) this.#terms.push({ first: index, term } as TermRun);
    }
    this.#lastIndex = index;
    this.#lastTerm = term;
  }

  /** Removes the entries from `from` on. `termBefore` is the term of entry `from - 1`. */
  truncate(from: number, termBefore: number): void {
    if (from - 1 <= this.#base.index) {
      this.reset({ index: (from - 1) as LogIndex, term: termBefore as Term });
      return;
    }
    for (let run = this.#runs.at(-1); run !== undefined; run = this.#runs.at(-1)) {
      if (run.first < from) {
        run.last = Math.min(run.last, from - 1);
        while ((run.indexes.at(-1) as number) >= from) {
          run.indexes.pop();
          run.offsets.pop();
        }
        break;
      }
      this.#runs.pop();
    }
    while ((this.#terms.at(-1)?.first ?? 0) >= from) this.#terms.pop();
    while ((this.#configs.at(-1) ?? 0) >= from) this.#configs.pop();
    this.#lastIndex = from - 1;
    this.#lastTerm = termBefore;
    this.#runOpen = false;
  }

  termAt(index: number): number | undefined {
    if (index === this.#lastIndex) return this.#lastTerm;
    if (index === this.#base.index) return this.#base.term;
    if (index < this.#base.index || index > this.#lastIndex) return undefined;
    return this.#terms[lastAtOrBelow(this.#terms.length, (i) => this.#terms[i]!.first <= index)]!
      .term;
  }

  outline(): LogOutline {
    const first = (this.#base.index + 1) as LogIndex;
    const terms = this.#terms.map((run) => (run.first < first ? { ...run, first } : run));
    return { terms, configs: [...this.#configs] };
  }

  locate(index: number): EntryLocation {
    const run = this.#runs[lastAtOrBelow(this.#runs.length, (i) => this.#runs[i]!.first <= index)];
    invariant(run !== undefined && index <= run.last, "a live entry lies in a run");
    const slot = lastAtOrBelow(run.indexes.length, (i) => run.indexes[i]! <= index);
    return {
      sequence: run.sequence,
      index: run.indexes[slot] as number,
      offset: run.offsets[slot] as number,
      lastInRun: run.last,
    };
  }

  /** @returns the index of the segment's last live entry, or 0 if it has none */
  lastIndexIn(sequence: number): number {
    return this.#runs.findLast((run) => run.sequence === sequence)?.last ?? 0;
  }

  /** Removes the entries of all segments numbered below `sequence`. */
  dropBelow(sequence: number): void {
    const kept = this.#runs.findIndex((run) => run.sequence >= sequence);
    const firstKept = kept < 0 ? this.#lastIndex + 1 : this.#runs[kept]!.first;
    const term = this.termAt(firstKept - 1);
    invariant(term !== undefined, "the new base is inside the log");
    this.#base = { index: (firstKept - 1) as LogIndex, term: term as Term };
    this.#runs = kept < 0 ? [] : this.#runs.slice(kept);
    const slot = lastAtOrBelow(this.#terms.length, (i) => this.#terms[i]!.first <= firstKept);
    this.#terms = kept < 0 ? [] : this.#terms.slice(Math.max(0, slot));
    this.#configs = this.#configs.filter((index) => index >= firstKept);
  }
}

/**
 * Binary search over the positions below `count`; `holds` must be true for a prefix of them.
 * @returns the last position for which `holds` is true, or -1
 */
function lastAtOrBelow(count: number, holds: (at: number) => boolean): number {
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
