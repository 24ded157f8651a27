import type { LogIndex } from "../../../base/index.ts";
import { decodeLevel, type Entry, type LogStore } from "../../../replication/ports/index.ts";
import { TXN_LIMITS } from "../limits.ts";

export type HistoryLog = Pick<LogStore, "firstIndex" | "last" | "read">;

/** Returns the keys that a command may change, or undefined if they cannot be determined. */
export type Footprint = (payload: Uint8Array) => readonly string[] | undefined;

export interface WritesSince {
  /** The index of the last entry that writes one of the keys; 0 if there is none. */
  readonly index: number;
  /** False if some entries could not be examined. */
  readonly isComplete: boolean;
}

const READ_BYTES = 1024 * 1024;

/**
 * An index of the log's tail by written key. It is built on demand, so appends do no extra work,
 * and it covers entries in flight, of earlier terms and of writers that take no locks. Valid for
 * one term of leadership, during which the log is never truncated.
 */
export class WriteHistory {
  readonly #log: HistoryLog;
  readonly #footprint: Footprint;
  readonly #lastWrite = new Map<string, number>();
  /** The index covers the entries above `#low` up to `#high`. */
  #low = 0;
  #high = 0;
  /** The last covered entry whose keys are unknown. */
  #lastOpaque = 0;

  constructor(log: HistoryLog, footprint: Footprint) {
    this.#log = log;
    this.#footprint = footprint;
  }

  /** Finds the writes of these keys in the entries after `snapshot`. */
  since(snapshot: number, keys: Iterable<string>): WritesSince {
    const last = this.#log.last.index;
    if (snapshot >= last) return { index: 0, isComplete: snapshot === last };
    this.#cover(snapshot, last);
    let index = 0;
    for (const key of keys) index = Math.max(index, this.#lastWrite.get(key) ?? 0);
    const isCovered = this.#low <= snapshot && this.#high === last;
    return {
      index: index > snapshot ? index : 0,
      isComplete: isCovered && this.#lastOpaque <= snapshot,
    };
  }

  #cover(snapshot: number, last: number): void {
    const from = Math.max(snapshot, this.#log.firstIndex - 1);
    if (from > this.#high || this.#lastWrite.size > TXN_LIMITS.historyKeysMax) {
      this.#lastWrite.clear();
      [this.#low, this.#high, this.#lastOpaque] = [from, from, 0];
    }
    if (this.#high < this.#log.firstIndex - 1) [this.#low, this.#high] = [from, from];
    this.#high = this.#scan(this.#high, last);
    if (from < this.#low && this.#scan(from, this.#low) === this.#low) this.#low = from;
  }

  /** Indexes the entries after `after`, up to `to` or the scan limit. Returns the last one indexed. */
  #scan(after: number, to: number): number {
    let [reached, bytes] = [after, 0];
    while (reached < to && bytes < TXN_LIMITS.scanBytesMax) {
      for (const entry of this.#log.read((reached + 1) as LogIndex, to as LogIndex, READ_BYTES)) {
        this.#add(entry);
        bytes += entry.payload.byteLength;
        reached = entry.index;
      }
    }
    return reached;
  }

  #add({ index, kind, payload: bytes }: Entry): void {
    // An entry that raises the format level may carry a command.
    const carried = kind === "level" ? decodeLevel(bytes)?.command : undefined;
    const payload = kind === "command" ? bytes : carried;
    if (payload === undefined) return;
    const isLarge = payload.byteLength > TXN_LIMITS.decodedEntryBytesMax;
    const keys = isLarge ? undefined : this.#footprint(payload);
    if (keys === undefined) this.#lastOpaque = Math.max(this.#lastOpaque, index);
    for (const key of keys ?? [])
      if ((this.#lastWrite.get(key) ?? 0) < index) this.#lastWrite.set(key, index);
  }
}
