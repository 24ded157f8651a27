import type { LogIndex, Position } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { ReadLevel } from "../replicator.ts";

/** A client's request to wait until this node is recent enough to serve a read (a read barrier). */
export interface ReadRequest {
  readonly level: ReadLevel;
  /** The log index that must be applied before the read (the client's bookmark); 0 for none. */
  readonly after: number;
  /**
   * Consistency level `ONE` only: the read fails if this node lags by more than this many entries.
   */
  readonly maxLagEntries: number | null;
  /** The caller's timeout in milliseconds. */
  readonly timeoutMs: number;
  /** The key that is read, for a single-key read. */
  readonly key?: string | undefined;
}

interface Waiter {
  readonly call: number;
  readonly index: number;
  readonly deadlineMs: number;
}

/** Reads that wait for an index to be applied on this node. */
export class WaitingReads {
  readonly #max: number;
  #waiters: Waiter[] = [];

  constructor(max: number) {
    this.#max = max;
  }

  get size(): number {
    return this.#waiters.length;
  }

  /**
   * Registers a read that waits until `index` is applied.
   * @returns an `OVERLOADED` error if too many reads are waiting, otherwise undefined
   */
  add(call: number, index: number, deadlineMs: number): ReplicationError | undefined {
    if (this.#waiters.length >= this.#max) {
      return new ReplicationError("OVERLOADED", `${this.#max} reads are already waiting`, {
        retryAfterMs: 100,
      });
    }
    this.#waiters.push({ call, index, deadlineMs });
    return undefined;
  }

  /** Removes the reads whose required index is applied, and returns their request numbers. */
  reached(applied: LogIndex): readonly number[] {
    if (this.#waiters.length === 0) return [];
    const ready = this.#waiters.filter(({ index }) => index <= applied);
    if (ready.length === 0) return [];
    this.#waiters = this.#waiters.filter(({ index }) => index > applied);
    return ready.map(({ call }) => call);
  }

  /** Removes the reads whose deadline has passed, and returns their request numbers. */
  expired(nowMs: number): readonly number[] {
    const late = this.#waiters.filter(({ deadlineMs }) => deadlineMs <= nowMs);
    if (late.length > 0) {
      this.#waiters = this.#waiters.filter(({ deadlineMs }) => deadlineMs > nowMs);
    }
    return late.map(({ call }) => call);
  }
}

/** Builds the error for a read that timed out waiting for this node to catch up. */
export function lagging(applied: Position): ReplicationError {
  return new ReplicationError(
    "LAGGING",
    `this node is at entry ${applied.index} and did not reach the position that the read requires in time`,
    {
      retryAfterMs: 100,
      hint: "retry, or read from another node; a bookmark may also be from another cluster or from before a restore",
    },
  );
}
