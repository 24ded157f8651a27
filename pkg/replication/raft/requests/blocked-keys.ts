import { type LogIndex, NO_POSITION, type Position } from "../../../base/index.ts";
import type { LogStore } from "../../ports/index.ts";

/** The keys that a command writes, decoded from its payload. */
export interface WrittenKeys {
  /** Empty if the command has no request id. */
  readonly requestId: string;
  /** Each key is an entity kind (such as node or edge), a colon and an id. */
  readonly keys: readonly string[];
}

/**
 * Extracts the keys that a command payload writes. Must be pure, and returns no keys for a payload
 * that it cannot decode.
 */
export type KeysOf = (payload: Uint8Array) => WrittenKeys;

export interface BlockedKeysDeps {
  readonly log: Pick<LogStore, "last" | "read" | "termAt">;
  readonly keysOf: KeysOf;
  commit(): LogIndex;
}

/** Maximum payload bytes per log read. */
const SCAN_BYTES_MAX = 1024 * 1024;
/** How many already committed writes may stay in the lookup maps before they are removed. */
const STALE_MAX = 1_024;

/**
 * Tracks the blocked keys: those written by the uncommitted tail of the log. The tail is scanned
 * lazily on lookup, each entry once, so appends do no extra work. Because the log is the only
 * source, a new leader blocks the same keys as the old one, and truncated entries block nothing.
 */
export class BlockedKeys {
  readonly #deps: BlockedKeysDeps;
  /** Index of the newest scanned entry that writes each key. */
  readonly #byKey = new Map<string, LogIndex>();
  readonly #byRequest = new Map<string, LogIndex>();
  #scanned: Position = NO_POSITION;

  constructor(deps: BlockedKeysDeps) {
    this.#deps = deps;
  }

  /** Number of tracked keys and request ids, including stale ones of committed entries. */
  get size(): number {
    return this.#byKey.size + this.#byRequest.size;
  }

  /** @returns the index of the newest uncommitted entry that writes the key, if any */
  by(key: string): LogIndex | undefined {
    this.#scan();
    return this.#uncommitted(this.#byKey.get(key));
  }

  /**
   * @returns a key of this write that an earlier uncommitted entry also writes; undefined if there
   * is none, or if the write is a retry of a pending entry
   */
  blocking(payload: Uint8Array): string | undefined {
    const { requestId, keys } = this.#deps.keysOf(payload);
    this.#scan();
    const ownIndex = requestId === "" ? undefined : this.#byRequest.get(requestId);
    if (this.#uncommitted(ownIndex) !== undefined) return undefined;
    return keys.find((key) => this.#uncommitted(this.#byKey.get(key)) !== undefined);
  }

  #uncommitted(index: LogIndex | undefined): LogIndex | undefined {
    return index !== undefined && index > this.#deps.commit() ? index : undefined;
  }

  #scan(): void {
    const { log, keysOf } = this.#deps;
    const commit = this.#deps.commit();
    this.#prune(commit);
    let from = Math.max(this.#scanned.index, commit) + 1;
    while (from <= log.last.index) {
      const entries = log.read(from as LogIndex, log.last.index, SCAN_BYTES_MAX);
      for (const { index, kind, payload } of entries) {
        if (kind !== "command") continue;
        const { requestId, keys } = keysOf(payload);
        for (const key of keys) this.#byKey.set(key, index);
        if (requestId !== "") this.#byRequest.set(requestId, index);
      }
      from += entries.length;
    }
    this.#scanned = log.last;
  }

  /** Resets the maps after a log truncation, and sweeps committed entries from them. */
  #prune(commit: LogIndex): void {
    const { log } = this.#deps;
    const { index, term } = this.#scanned;
    if (index <= commit || index > log.last.index || log.termAt(index) !== term) {
      this.#byKey.clear();
      this.#byRequest.clear();
      this.#scanned = NO_POSITION;
      return;
    }
    for (const map of [this.#byKey, this.#byRequest]) {
      if (map.size <= 2 * (index - commit) + STALE_MAX) continue;
      for (const [name, at] of map) if (at <= commit) map.delete(name);
    }
  }
}
