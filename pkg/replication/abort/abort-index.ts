import { type LogIndex, type Position, toLogIndex } from "../../base/index.ts";
import { type Entry, LogError, type LogStore } from "../ports/index.ts";
import { decodeAbort, toAborted } from "./abort-entry.ts";

const READ_BYTES_MAX = 1024 * 1024;

type IndexedLog = Pick<LogStore, "firstIndex" | "last" | "read" | "termAt">;

export interface LoggedAbort {
  /** The index of the command. */
  readonly index: LogIndex;
  readonly marker: Position;
  readonly reason: string;
}

/** The aborts in a log. An abort follows its command, so the log is read ahead of the applier. */
export class AbortIndex {
  readonly #log: IndexedLog;
  /** By the index of the command, in ascending order. Compaction bounds it. */
  readonly #aborts = new Map<number, LoggedAbort>();
  /** The commands whose abort the state machine does not follow yet. */
  readonly #pending = new Set<number>();
  /** The end of the log at the last scan. */
  #scanned: Position | undefined;

  constructor(log: IndexedLog) {
    this.#log = log;
  }

  /** The aborts of the commands up to `upTo` that have not been passed to `settle`. */
  pending(upTo: number): readonly LoggedAbort[] {
    const found: LoggedAbort[] = [];
    for (const index of this.#pending) {
      const abort = this.find(index);
      if (abort === undefined) this.#pending.delete(index);
      else if (index <= upTo) found.push(abort);
    }
    return found;
  }

  /** Puts a committed abort into effect. */
  settle({ index }: LoggedAbort): void {
    this.#pending.delete(index);
  }

  /** The abort of the command at `index`, which need not be committed. */
  find(index: number): LoggedAbort | undefined {
    const abort = this.#aborts.get(index);
    return abort && this.#isInLog(abort.marker) ? abort : undefined;
  }

  spans(index: number): boolean {
    return [...this.#aborts.values()].some((one) => one.index < index && index < one.marker.index);
  }

  /** Replaces the aborted commands. With `all`, the caller must know that the aborts are committed. */
  filter(entries: readonly Entry[], which: "settled" | "all"): readonly Entry[] {
    if (this.#aborts.size === 0) return entries;
    return entries.map((entry) => {
      if (which === "settled" && this.#pending.has(entry.index)) return entry;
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
      for (let next = Math.max(first, known + 1, firstIndex); next <= last.index;) {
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
    this.#aborts.set(abort.index, { index: toLogIndex(abort.index), marker, reason: abort.reason });
    this.#pending.add(abort.index);
    for (const index of this.#aborts.keys()) {
      if (index >= firstIndex) break;
      this.#aborts.delete(index);
    }
  }

  #isInLog({ index, term }: Position): boolean {
    return this.#log.termAt(index) === term;
  }
}
