import type { Value } from "../values/index.js";
import type { PlanStep } from "./compile/compiler.js";
import { located } from "./compile/failures.js";
import { type CompiledQuery, runOperators } from "./compile/queries.js";
import type { Frame } from "./compile/scope.js";
import { CypherError, runtimeError } from "./errors.js";
import { single } from "./match/run-steps.js";
import type { Counters } from "./run/context.js";
import type { CommitFailure, Row, Rows, Running } from "./run/running.js";
import { settled } from "./run/things.js";
import { refuseDangling } from "./run/writes.js";
import { runtimeLimitError } from "./runtime-limits.js";

/**
 * The result of `advance`.
 * - `row`: `row` holds the next record
 * - `pause`: no row yet; the caller may cancel, yield or continue
 * - `commit`: the caller must commit and reset the write set, or report a failure with
 *   `commitFailed`
 * - `end`: no more rows; `counters` and `plan` are final
 */
export type Progress = "row" | "pause" | "commit" | "end";

/** One execution of a prepared query. Not reentrant. */
export class Execution {
  /** The latest record from `advance`, in column order. */
  row: readonly Value[] = [];
  readonly #text: string;
  readonly #rows: Rows;
  readonly #slots: readonly number[];
  readonly #running: Running;
  readonly #plan: () => readonly PlanStep[];

  constructor(
    text: string,
    compiled: CompiledQuery | undefined,
    frame: Frame,
    running: Running,
    plan: () => readonly PlanStep[],
  ) {
    this.#text = text;
    this.#running = running;
    this.#plan = plan;
    this.#slots = compiled?.columns.map(({ slot }) => slot) ?? [];
    const start: Row = new Array<Value>(frame.width).fill(null);
    this.#rows =
      compiled === undefined ? nothing() : runOperators(compiled.operators, single(start), running);
  }

  get counters(): Readonly<Counters> {
    return this.#running.counters;
  }

  /**
   * The query plan, which depends on the indexes of the graph. Under PROFILE it includes row
   * counts.
   */
  get plan(): readonly PlanStep[] {
    return this.#plan();
  }

  /**
   * Runs until the next row, yield point, batch commit or the end, and returns which of them was
   * reached.
   * @throws CypherError; the statement's writes remain in the write set, so the caller must roll
   * back to the savepoint that it took with `WriteSet.mark`
   */
  advance(): Progress {
    try {
      for (;;) {
        const { value, done } = this.#rows.next();
        if (done) {
          refuseDangling(this.#running);
          return "end";
        }
        if (value === null || value === undefined) {
          return this.#running.commitWanted ? "commit" : "pause";
        }
        if (this.#slots.length === 0) continue;
        this.row = this.#record(value);
        return "row";
      }
    } catch (error) {
      throw this.#failure(error);
    }
  }

  /**
   * Reports that a batch of `CALL { … } IN TRANSACTIONS` was not committed. Call `abandonBatch` on
   * the write set first.
   */
  commitFailed(failure: CommitFailure): void {
    this.#running.commitFailure = failure;
  }

  /** Stops the execution. Safe to call at any time. */
  close(): void {
    this.#rows.return();
  }

  #record(row: Row): readonly Value[] {
    const { writeSet } = this.#running;
    const values = this.#slots.map((slot) => row[slot] as Value);
    return writeSet.isClean && !writeSet.isTracking
      ? values
      : values.map((value) => settled(value, this.#running));
  }

  #failure(error: unknown): unknown {
    const known = located(error, undefined);
    if (known instanceof CypherError) return known.locate(this.#text);
    const exceeded = runtimeLimitError(error);
    if (exceeded !== undefined || !(error instanceof RangeError)) return exceeded ?? error;
    const message = `A value is out of range: ${error.message}`;
    return runtimeError("ArgumentError", "NumberOutOfRange", message);
  }
}

function* nothing(): Rows {}
