import { TABLES } from "../../sql/index.js";
import { keyspaceKey, type LockSet } from "../../txn/index.js";
import type { SqlWriting } from "./protocol.js";

const CREDIT_MAX = 16;
const MISS_COST = 4;
/** After a miss, about one execution in 32 speculates until one succeeds. */
const RECOVERY = 1 / 8;

/**
 * Decides whether an autocommit write skips its read barrier. The barrier makes the storage commit
 * its open SQLite transaction, which is expensive under a stream of writes. A speculative execution
 * reads the last committed snapshot instead, and the leader admits its commit only if nothing that
 * it read has changed since. That is wasted on a frequently written row, so misses are counted.
 */
export class Speculation {
  #credit = -RECOVERY;

  get isWorthwhile(): boolean {
    return this.#credit >= 0;
  }

  /** An execution behind a barrier has shown that the statement is suitable. */
  onSuitable(): void {
    if (this.#credit < 0) this.#credit += RECOVERY;
  }

  onOutcome(isCommitted: boolean): void {
    const credit = this.#credit + (isCommitted ? 1 : -MISS_COST);
    this.#credit = Math.max(Math.min(credit, CREDIT_MAX), -MISS_COST);
  }
}

/** Whether an execution ends in a commit, and depends on nothing but the rows that it read. */
export const isSelfContained = ({ command, failure, drawn }: SqlWriting): boolean =>
  command !== null && failure === undefined && Object.keys(drawn).length === 0;

/**
 * Adds the keys that a speculative execution read, and the catalog, as ACCESS SHARE locks. These
 * exclude no writer of a row, but make the leader check that the keys are unchanged.
 */
export function withReadLocks(own: LockSet, reads: readonly string[]): LockSet {
  const unlocked = reads.filter((key) => !own.exclusive?.includes(key));
  const shared = [...(own["access share"] ?? []), ...unlocked, keyspaceKey(TABLES)];
  return { ...own, "access share": shared };
}
