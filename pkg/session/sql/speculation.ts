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
