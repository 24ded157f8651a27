import { type LogIndex, type Position, toLogIndex } from "../../base/index.js";
import { type Entry, LogError, type LogStore } from "../ports/index.js";
import { decodeAbort, toAborted } from "./abort-entry.js";

const READ_BYTES_MAX = 1024 * 1024;

interface LoggedAbort {
  readonly marker: Position;
  readonly reason: string;
}

/** The aborts in a log. An abort follows its command, so the log is read ahead of the applier. */
export class AbortIndex {
  readonly #log: LogStore;
  /** By the index of the command, in ascending order. Compaction bounds it. */
  readonly #aborts = new Map<number, LoggedAbort>();
  /** The end of the log at the last scan. */
  #scanned: Position | undefined;

  constructor(log: LogStore) {
    this.#log = log;
  }

  get isEmpty(): boolean {
    return this.#aborts.size === 0;
  }

  /** The abort of the command at `index`, which need not be committed. */
  find(index: number): LoggedAbort | undefined {
    const abort = this.#aborts.get(index);
    return abort && this.#isInLog(abort.marker) ? abort : undefined;
  }

  /** Replaces the aborted commands. The caller must know that their aborts are committed. */
  filter(entries: readonly Entry[]): readonly Entry[] {
    if (this.#aborts.size === 0) return entries;
    return entries.map((entry) => {
      const abort = this.find(entry.index);
      return abort === undefined ? entry : toAborted(entry, abort.reason);
    });
  }

  /** Reads the entries from `first` on that are new, or that another leader has replaced. */
  scan(first: number): void {
    const log = this.#log;
    const { last, firstIndex } = log;
    const known = this.#scanned && this.#isInLog(this.#scanned) ? this.#scanned.index : 0;
    try {
      for (let next = Math.max(first, known + 1, firstIndex); next <= last.index; ) {
        const entries = log.read(toLogIndex(next), last.index, READ_BYTES_MAX);
        for (const entry of entries) if (entry.kind === "marker") this.#add(entry, firstIndex);
        next += entries.length;
      }
      this.#scanned = last;
    } catch (error) {
      // The applier reports a corrupt entry when it gets there, and applies nothing after it.
      if (!(error instanceof LogError)) throw error;
    }
  }

  #add(entry: Entry, firstIndex: LogIndex): void {
    const abort = decodeAbort(entry);
    if (abort === undefined || this.find(abort.index) !== undefined) return;
    const marker = { index: entry.index, term: entry.term };
    this.#aborts.set(abort.index, { marker, reason: abort.reason });
    for (const index of this.#aborts.keys()) {
      if (index >= firstIndex) break;
      this.#aborts.delete(index);
    }
  }

  #isInLog({ index, term }: Position): boolean {
    return this.#log.termAt(index) === term;
  }
}
