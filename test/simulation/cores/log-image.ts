import { type LogIndex, NO_POSITION, type Position } from "../../../pkg/base/index.ts";
import type { Effect } from "../../../pkg/replication/core/effects.ts";
import type { Entry, HardState } from "../../../pkg/replication/ports/index.ts";
import type { TermRun } from "../../../pkg/replication/progress/index.ts";

export type Persist = Extract<Effect, { kind: "persist" }>;

const NO_HARD: HardState = {
  term: 0 as HardState["term"],
  votedFor: null,
  commit: 0 as LogIndex,
  epoch: 0,
};

/** A log and its hard state. Each node has two images: the live one and the durable one. */
export class LogImage {
  hard: HardState = NO_HARD;
  base: Position = NO_POSITION;
  entries: Entry[] = [];

  get last(): Position {
    const entry = this.entries.at(-1);
    return entry === undefined ? this.base : { index: entry.index, term: entry.term };
  }

  at(index: number): Entry | undefined {
    return this.entries[index - this.base.index - 1];
  }

  take(op: Persist, entriesMax = Number.POSITIVE_INFINITY): void {
    if (op.truncateFrom !== undefined) {
      this.entries.length = Math.max(0, op.truncateFrom - this.base.index - 1);
    }
    if (op.hard !== undefined) this.hard = op.hard;
    const newEntries = op.entries.filter((entry) => entry.index > this.base.index);
    this.entries.push(...newEntries.slice(0, entriesMax));
  }

  compact(upTo: number): void {
    if (upTo <= this.base.index) return;
    const entry = this.at(upTo);
    if (entry === undefined) throw new Error(`cannot compact to ${upTo}`);
    this.entries = this.entries.slice(upTo - this.base.index);
    this.base = { index: entry.index, term: entry.term };
  }

  /** Empties the log and sets its base. */
  reset(position: Position): void {
    this.base = position;
    this.entries = [];
  }

  terms(): TermRun[] {
    const runs: TermRun[] = [];
    for (const { index, term } of this.entries) {
      if (runs.at(-1)?.term !== term) runs.push({ first: index, term });
    }
    return runs;
  }

  copy(): this {
    const image = Object.create(Object.getPrototypeOf(this)) as this;
    return Object.assign(image, this, { entries: [...this.entries] });
  }
}

/** Models a torn write. Records reach the disk in order: truncation, hard state, entries. */
export function tornOf(persist: Persist, stage: number): Persist {
  const { seq, truncateFrom, hard, entries } = persist;
  return {
    kind: "persist",
    seq,
    ...(truncateFrom === undefined ? {} : { truncateFrom }),
    ...(stage < 1 || hard === undefined ? {} : { hard }),
    entries: stage < 2 ? [] : entries,
  };
}
