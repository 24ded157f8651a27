import { isError } from "../base/built-ins.ts";
import type { Clock } from "../runtime/index.ts";
import type { VerificationState, VerifyReport } from "./admin-api.ts";

/** Runs one verification at a time. Concurrent callers share its result. */
export class VerificationRunner {
  readonly #clock: Clock;
  readonly #run: (read: Int32Array) => Promise<VerifyReport>;
  readonly #count: () => Promise<number>;
  #current: { readonly report: Promise<VerifyReport>; readonly startedAt: number } | undefined;
  #read: Int32Array = new Int32Array(1);
  #last: VerificationState = { running: false };

  /**
   * @param run - performs the verification, and reports progress by storing the number of nodes and
   * edges read so far in `read[0]`
   * @param count - returns the total number of nodes and edges to read
   */
  constructor(
    clock: Clock,
    run: (read: Int32Array) => Promise<VerifyReport>,
    count: () => Promise<number>,
  ) {
    this.#clock = clock;
    this.#run = run;
    this.#count = count;
  }

  join(): Promise<VerifyReport> {
    this.#current ??= { report: this.#begin(), startedAt: this.#clock.wallMs() };
    return this.#current.report;
  }

  async state(): Promise<VerificationState> {
    if (this.#current === undefined) return this.#last;
    const { startedAt } = this.#current;
    const of = await this.#count();
    return { running: true, startedAt, read: Math.min(of, Atomics.load(this.#read, 0)), of };
  }

  async #begin(): Promise<VerifyReport> {
    this.#read = new Int32Array(new SharedArrayBuffer(4));
    try {
      const report = await this.#run(this.#read);
      this.#last = { running: false, report };
      return report;
    } catch (error) {
      this.#last = { running: false, error: isError(error) ? error.message : "failed" };
      throw error;
    } finally {
      this.#current = undefined;
    }
  }
}
