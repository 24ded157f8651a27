import { INLINE_LIMITS } from "./limits.ts";

const SLOW_RUNS_MAX = 5;
const SKIPS_MIN = 8;
const SKIPS_MAX = 1_024;

const CREDIT_MAX = 16;
const MISS_COST = 4;
/** After a miss, about one execution in 32 speculates until one succeeds. */
const RECOVERY = 1 / 8;

/**
 * How a statement has fared on the calling thread, from which its next execution is placed. Its cost
 * may depend on its parameters, so no decision is final.
 */
export class StatementProfile {
  /** Executions that go to a worker before the next attempt. */
  #skips = 0;
  #backoff = 0;
  #slowRuns = 0;
  #credit = -RECOVERY;

  /** Counts one execution. @returns whether to attempt it on the calling thread */
  takeTurn(): boolean {
    if (this.#skips === 0) return true;
    this.#skips -= 1;
    return false;
  }

  /** One slow execution proves nothing, because the system may have descheduled the thread. */
  onCompleted(ms: number): void {
    const isSlow = ms > INLINE_LIMITS.msMax;
    this.#slowRuns = isSlow ? this.#slowRuns + 1 : 0;
    if (!isSlow) this.#backoff = Math.max(0, this.#backoff - 1);
    else if (this.#slowRuns >= SLOW_RUNS_MAX) this.onTooLong();
  }

  onTooLong(): void {
    this.#slowRuns = 0;
    this.#backoff = Math.min(Math.max(2 * this.#backoff, SKIPS_MIN), SKIPS_MAX);
    this.#skips = this.#backoff;
  }

  /**
   * Whether to run on a snapshot that may lack writes which the statement must see. The result stands
   * only if those writes miss its read set, so the execution is wasted on frequently written data.
   */
  get speculates(): boolean {
    return this.#credit >= 0;
  }

  /** An execution that could have speculated did not. */
  onSuitable(): void {
    if (this.#credit < 0) this.#credit += RECOVERY;
  }

  onSpeculated(isValid: boolean): void {
    const credit = this.#credit + (isValid ? 1 : -MISS_COST);
    this.#credit = Math.max(Math.min(credit, CREDIT_MAX), -MISS_COST);
  }
}
