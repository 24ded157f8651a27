/**
 * Lets the application's thread query the file of a node that runs in another thread. The permit is
 * revoked, issued, or in use by a query. The node issues it after a read barrier, and recalls it
 * before it replaces or closes the file. A blocked application cannot respond, and may be waiting
 * for the node, so after a timeout the node revokes a permit that is not in use. Each issue has a
 * new number, which tells the application that its connection is to an earlier file.
 */

import type { LeaseMemory, LentGrant } from "../../replication/driver/read-lease.ts";
import { delay, type Timers } from "../../runtime/index.ts";

/** The number of the permit, negated while it is in use. */
const PERMIT = 0;
const REVOKED = 0n;
/** The applied index; -1 while a read at `ONE` needs a barrier. */
const APPLIED = 1;
const RECALL_POLL_MS = 2;
const RECALL_POLLS_MAX = 250;

/** The response to a read barrier of the application's thread. */
export interface ReadPass {
  /** Only if it was requested. */
  readonly memory: { readonly permit: BigInt64Array; readonly lease: LeaseMemory } | undefined;
  readonly lent: LentGrant | undefined;
}

export class ReaderPermit {
  readonly memory: BigInt64Array;
  #lastNumber = 0n;

  constructor(memory: BigInt64Array = new BigInt64Array(new SharedArrayBuffer(16))) {
    this.memory = memory;
  }

  get appliedIndex(): bigint {
    return Atomics.load(this.memory, APPLIED);
  }

  publishApplied(index: number | undefined): void {
    Atomics.store(this.memory, APPLIED, BigInt(index ?? -1));
  }

  issue(): void {
    this.#lastNumber += 1n;
    Atomics.compareExchange(this.memory, PERMIT, REVOKED, this.#lastNumber);
  }

  /** Resolves when the application runs no query, and can start none. */
  async recall(timers: Timers, notify: () => void): Promise<void> {
    for (let polls = 0; Atomics.load(this.memory, PERMIT) !== REVOKED; polls += 1) {
      if (polls === 0) notify();
      await delay(timers, RECALL_POLL_MS);
      if (polls >= RECALL_POLLS_MAX && this.acquire() !== undefined) this.release(REVOKED);
    }
  }

  /** @returns the permit's number, for `release`; undefined if it is revoked or in use */
  acquire(): bigint | undefined {
    const number = Atomics.load(this.memory, PERMIT);
    if (number <= REVOKED) return undefined;
    return Atomics.compareExchange(this.memory, PERMIT, number, -number) === number
      ? number
      : undefined;
  }

  /** Without a number, it returns the permit to the node. */
  release(number: bigint = REVOKED): void {
    Atomics.store(this.memory, PERMIT, number);
  }
}
