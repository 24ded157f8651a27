import { Float, type Value } from "../../../../storage/values/index.ts";
import { ChangeLimitError } from "../../change-limit.ts";
import { CypherError, runtimeError } from "../../errors.ts";
import { wrongType } from "../../failures.ts";
import { containsEntity } from "../../graph/graph-view.ts";
import type { StepOf } from "../../planner/plan.ts";
import type { Compiler, Live } from "../compiler.ts";
import { END, generated, type Operator, PAUSE, type Pauses, ROW, type Signals } from "../cursor.ts";
import { RowBuffer } from "../row-buffer.ts";
import type { CommitFailure, ExecutionState, Row } from "../state.ts";
import { refuseDangling } from "../writes.ts";
import { compileSubqueryRows } from "./apply.ts";

type Body = (run: ExecutionState) => Signals;

/** A range of the buffered input rows. */
interface Batch {
  readonly rows: RowBuffer;
  readonly from: number;
  readonly to: number;
}

/** `CALL { … } IN TRANSACTIONS`. The caller commits at each pause that asks for it. */
export function compileTransactions(
  step: StepOf<"transactions">,
  c: Compiler,
  live: Live,
): Operator {
  const { onError, status, streamsInput, inspected } = step;
  const body = compileSubqueryRows(step, c);
  const sizeOf = compileSize(step, c);
  const [before, after] = [live.before(), live.after()];
  const mustWait = (row: Row): boolean =>
    inspected?.some(({ slot }) => containsEntity(row[slot] as Value)) ?? true;
  return generated(function* (input, run) {
    const { row } = run;
    const size = sizeOf(run);
    const [rows, results, waiting] = [
      new RowBuffer(before, run),
      new RowBuffer(after, run),
      new RowBuffer(after, run),
    ];
    let isBroken = false;
    function* runBatch(batch: Batch): Signals {
      const failure = isBroken
        ? undefined
        : yield* commitBatch(() => runRows(batch, body, results, run), run);
      if (failure !== undefined && onError === "fail") throw failure;
      const hasResults = !isBroken && failure === undefined;
      for (let at = 0; at < (hasResults ? results.count : batch.to - batch.from); at += 1) {
        if (hasResults) results.restore(at);
        else rows.restore(batch.from + at);
        if (!hasResults) for (const { slot } of step.results) row[slot] = null;
        if (status !== undefined) row[status.slot] = statusOf(isBroken, failure);
        if (waiting.count > 0 || mustWait(row)) waiting.push();
        else yield ROW;
      }
      isBroken ||= failure !== undefined && onError === "break";
    }
    try {
      for (let signal = input.next(); signal !== END; signal = input.next()) {
        if (signal === PAUSE) yield PAUSE;
        else rows.push();
        if (!streamsInput || rows.count < size) continue;
        yield* runBatch({ rows, from: 0, to: size });
        // The operators before this one continue from the last row that they produced.
        rows.restore(size - 1);
        rows.clear();
      }
      for (let from = 0; from < rows.count; from += size)
        yield* runBatch({ rows, from, to: Math.min(rows.count, from + size) });
      yield* waiting.replay();
    } finally {
      for (const buffer of [rows, results, waiting]) buffer.clear();
    }
  });
}

/** Drivers for JavaScript send whole numbers as floats, so those are accepted. */
function compileSize(
  { size, at }: StepOf<"transactions">,
  c: Compiler,
): (run: ExecutionState) => number {
  const evaluate = c.expression(size);
  return (run) => {
    const given = evaluate(run.row, run);
    const value = given instanceof Float ? given.value : given;
    if (typeof value === "bigint" || Number.isInteger(value)) return Math.max(1, Number(value));
    throw wrongType("Integer as the number of rows", given, at);
  };
}

function* runRows(
  { rows, from, to }: Batch,
  body: Body,
  results: RowBuffer,
  run: ExecutionState,
): Pauses {
  results.clear();
  for (let at = from; at < to; at += 1) {
    rows.restore(at);
    for (const signal of body(run)) {
      if (signal === PAUSE) yield PAUSE;
      else results.push();
    }
  }
}

/**
 * Runs one batch until it commits or fails. A commit takes the whole write set, so a batch that
 * follows uncommitted writes is only a savepoint of their transaction.
 * @param mayCommit - false if the batch is a savepoint in any case
 * @returns why it failed
 */
export function* commitBatch(
  work: () => Pauses,
  run: ExecutionState,
  mayCommit = true,
): Pauses<Error | undefined> {
  const { writeSet, counters } = run;
  const commits = mayCommit && writeSet.isClean;
  for (;;) {
    const before = {
      counters: { ...counters },
      deletedNodes: [...run.deletedNodes],
      commits: writeSet.commits,
    };
    run.memory.openBatches += Number(commits);
    const failure = yield* attempt(work, run, commits);
    run.memory.openBatches -= Number(commits);
    run.deletedNodes = [];
    if (commits) run.written.release();
    if (failure === undefined) return undefined;
    // A nested IN TRANSACTIONS has committed part of this batch: a retry would repeat that part.
    if (writeSet.commits !== before.commits) return failure === "retry" ? notRepeatable() : failure;
    Object.assign(counters, before.counters);
    run.deletedNodes = before.deletedNodes;
    if (failure !== "retry") return failure;
  }
}

function* attempt(
  work: () => Pauses,
  run: ExecutionState,
  commits: boolean,
): Pauses<CommitFailure | undefined> {
  const { writeSet } = run;
  const start = { mark: writeSet.mark(), commits: writeSet.commits };
  const mark = (): number => (writeSet.commits === start.commits ? start.mark : 0);
  try {
    yield* work();
    refuseDangling(run);
    const violation = commits ? undefined : run.context.findViolation?.(mark());
    if (violation !== undefined)
      throw runtimeError("ConstraintValidationFailed", "ConstraintViolated", violation);
  } catch (error) {
    if (error instanceof ChangeLimitError) {
      const cause = run.context.commitsBatches ? "batchAfterWrite" : "batchInTransaction";
      throw new ChangeLimitError(error.changesMax, commits ? "batch" : cause);
    }
    if (!(error instanceof CypherError) || ENDS_STATEMENT.has(error.detail)) throw error;
    writeSet.undoTo(mark());
    return error;
  }
  if (!commits) return undefined;
  run.commitWanted = true;
  yield PAUSE;
  run.commitWanted = false;
  run.graph.refresh();
  const failure = run.commitFailure;
  run.commitFailure = undefined;
  return failure;
}

/** Errors to which ON ERROR does not apply. */
const ENDS_STATEMENT: ReadonlySet<string> = new Set(["Terminated", "TooLarge"]);

function notRepeatable(): Error {
  const message =
    "A batch had a write conflict and cannot be retried, because an IN TRANSACTIONS inside it has committed: do not nest them";
  return runtimeError("Cancelled", "Outdated", message);
}

function statusOf(isSkipped: boolean, failure: Error | undefined): Value {
  return new Map<string, Value>([
    ["started", !isSkipped],
    ["committed", !isSkipped && failure === undefined],
    ["transactionId", null],
    ["errorMessage", failure?.message ?? null],
  ]);
}
