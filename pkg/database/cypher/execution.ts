import type { Value } from "../../storage/values/index.ts";
import type { Counters, QueryContext } from "./context.ts";
import { CypherError, runtimeError } from "./errors.ts";
import type { CompiledPlan } from "./executor/compile-plan.ts";
import { type Cursor, END, PAUSE } from "./executor/cursor.ts";
import { type CommitFailure, ExecutionState } from "./executor/state.ts";
import { refuseDangling } from "./executor/writes.ts";
import { located } from "./failures.ts";
import type { CreationColumns } from "./graph/creation-columns.ts";
import type { Statement } from "./parser/ast.ts";
import { explain, type PlanStep } from "./planner/explain.ts";
import { runtimeLimitError } from "./runtime-limits.ts";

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
  readonly #compiled: CompiledPlan;
  readonly #columns: readonly string[];
  readonly #run: ExecutionState;
  /** Undefined under EXPLAIN, and once the execution has been closed. */
  #cursor: Cursor | undefined;

  constructor(
    statement: Pick<Statement, "mode"> & {
      readonly text: string;
      readonly columns: readonly string[];
    },
    compiled: CompiledPlan,
    context: QueryContext,
  ) {
    this.#text = statement.text;
    this.#columns = statement.columns;
    this.#compiled = compiled;
    this.#run = new ExecutionState(context, compiled, statement.mode === "profile");
    this.#cursor = statement.mode === "explain" ? undefined : compiled.cursor(this.#run);
  }

  /** Pass it to `PreparedQuery.start` when the statement is retried. */
  get compiled(): CompiledPlan {
    return this.#compiled;
  }

  /** The estimated memory of what the statement has added to the write set. */
  get writtenBytes(): number {
    return this.#run.written.bytes;
  }

  /**
   * Lets a columnar CREATE of at least this many entities bypass an empty write set. The caller must
   * then call `takeCreations` at the end.
   */
  allowColumns(entitiesMin: number): void {
    this.#run.columnarMin = entitiesMin;
  }

  takeCreations(): CreationColumns | undefined {
    const { creations } = this.#run;
    this.#run.creations = undefined;
    return creations;
  }

  get counters(): Readonly<Counters> {
    return this.#run.counters;
  }

  /**
   * A deterministic measure of the cost so far: steps, reads of the graph, and probes of lists and
   * of the write set.
   */
  get work(): number {
    return this.#run.work;
  }

  /** The root of the query plan. Under PROFILE it includes row counts. */
  get plan(): PlanStep {
    return explain(this.#compiled.plan, this.#columns, this.#run.profiler?.steps);
  }

  /**
   * Runs until the next row, yield point, batch commit or the end, and returns which of them was
   * reached.
   * @throws CypherError; the statement's writes remain in the write set, so the caller must roll
   * back to the savepoint that it took with `WriteSet.mark`
   */
  advance(): Progress {
    const run = this.#run;
    const { results } = this.#compiled;
    try {
      for (;;) {
        const signal = this.#cursor?.next() ?? END;
        if (signal === PAUSE) return run.commitWanted ? "commit" : "pause";
        if (signal === END) break;
        if (results.length === 0) continue;
        this.row = results.map((result) => result(run.row, run));
        return "row";
      }
      refuseDangling(run);
    } catch (error) {
      this.close();
      throw this.#failure(error);
    }
    this.close();
    return "end";
  }

  /**
   * Reports that a batch of `CALL { … } IN TRANSACTIONS` was not committed. Call `abandonBatch` on
   * the write set first.
   */
  commitFailed(failure: CommitFailure): void {
    this.#run.commitFailure = failure;
  }

  /** Stops the execution and frees its memory. Safe to call at any time between two steps. */
  close(): void {
    this.#cursor = undefined;
    this.#run.close();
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
