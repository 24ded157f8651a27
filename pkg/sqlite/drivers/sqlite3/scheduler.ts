import { systemTimers } from "../../../runtime/node/time.ts";
import { misuse } from "./callbacks.ts";

/** Calls the application's callback. */
export type Report = (() => void) | undefined;

interface Call {
  readonly isExclusive: boolean;
  start(): void;
  refuse(error: Error): void;
}

/**
 * Orders the work of one handle. A call of the database is admitted by the rules of `serialize()`
 * and `parallelize()`, and the calls of its statement then need no admission. Admitted work runs
 * one piece at a time, which is one of the orders that the package's thread pool can choose.
 */
export class Scheduler {
  phase: "opening" | "open" | "closed" = "opening";
  isSerialized = false;
  /** The calls that wait for admission: new ones, and older ones in reverse order. */
  #arrived: Call[] = [];
  #waiting: Call[] = [];
  #isExclusive = false;
  #pending = 0;
  #last: Promise<void> = Promise.resolve();

  /** Calls `report` from the work that opens the database, which delays none of its calls. */
  open(report: () => void): void {
    this.phase = "open";
    this.#pending -= 1;
    try {
      report();
    } finally {
      this.#pending += 1;
    }
  }

  admit(call: Call): void {
    const isExclusive = call.isExclusive || this.isSerialized;
    if (this.phase === "closed") call.refuse(misuse("Database is closed"));
    else if (this.#mustWait(isExclusive)) this.#arrived.push({ ...call, isExclusive });
    else this.#start(call);
  }

  /** Runs `work` after all earlier work. Its report is part of it, and may add more. */
  run(work: () => Promise<Report> | Report, onError: (error: unknown) => void): void {
    this.#pending += 1;
    this.#last = this.#last.then(work).then(
      (report) => this.#finish(report),
      (error: unknown) => this.#finish(() => onError(error)),
    );
  }

  #finish(report: Report): Promise<void> | undefined {
    if (report === undefined) return void this.#onFinished();
    // Outside a promise, so that an exception of the callback is an uncaught one.
    return new Promise((resolve) =>
      systemTimers.soon(() => {
        try {
          report();
        } finally {
          resolve();
          this.#onFinished();
        }
      }),
    );
  }

  #onFinished(): void {
    this.#pending -= 1;
    for (;;) {
      if (this.#waiting.length === 0)
        [this.#waiting, this.#arrived] = [this.#arrived.reverse(), []];
      const call = this.#waiting.at(-1);
      if (call === undefined || this.#mustWait(call.isExclusive)) return;
      this.#waiting.pop();
      if (this.phase === "closed") call.refuse(misuse("Database handle is closed"));
      else this.#start(call);
    }
  }

  #mustWait(isExclusive: boolean): boolean {
    return this.phase === "opening" || (this.#pending > 0 && (isExclusive || this.#isExclusive));
  }

  #start(call: Call): void {
    this.#isExclusive = call.isExclusive;
    call.start();
  }
}
