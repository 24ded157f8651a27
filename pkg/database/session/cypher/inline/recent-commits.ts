import { NO_POSITION, type Position } from "../../../../base/index.ts";
import type { Operation } from "../../../../storage/index.ts";
import { graphFootprint } from "../../../txn/index.ts";

/** The footprint of a larger commit costs more than the read barrier that it could save. */
const OPERATIONS_MAX = 16;
const KEYS_MAX = 20_000;

/**
 * The footprints of the latest unbroken run of log entries that are this node's own Cypher commits.
 * A read barrier after a write makes the storage commit its SQLite transaction. A statement needs no
 * barrier if the entries that its snapshot lacks cannot have changed anything that it read.
 */
export class RecentCommits {
  /** The log index of the last entry that may have changed each key. */
  #lastWrite = new Map<string, number>();
  /** The run consists of the entries above `#after`, up to `#last`, all in the term of `#last`. */
  #after = 0;
  #last: Position = NO_POSITION;

  record(operations: readonly Operation[], { index, term }: Position): void {
    if (operations.length > OPERATIONS_MAX) return;
    const isSameTerm = term === this.#last.term;
    // A repeated request id returns the receipt of an earlier entry.
    if (isSameTerm && index <= this.#last.index) return;
    if (!isSameTerm || index !== this.#last.index + 1 || this.#lastWrite.size > KEYS_MAX) {
      this.#lastWrite = new Map();
      this.#after = index - 1;
    }
    this.#last = { index, term };
    for (const key of graphFootprint(operations)) this.#lastWrite.set(key, index);
  }

  /** Whether all entries after `snapshot` and up to `required` are known. */
  covers(snapshot: Position, required: Position): boolean {
    const { index, term } = this.#last;
    const isSameTerm = snapshot.term === term && required.term === term;
    return isSameTerm && snapshot.index >= this.#after && required.index <= index;
  }

  /** Whether a known entry after `snapshot` may have changed one of the keys. */
  hasChanged(snapshot: Position, keys: readonly string[]): boolean {
    return keys.some((key) => (this.#lastWrite.get(key) ?? 0) > snapshot.index);
  }

  clear(): void {
    this.#lastWrite = new Map();
    this.#last = NO_POSITION;
    this.#after = 0;
  }
}
