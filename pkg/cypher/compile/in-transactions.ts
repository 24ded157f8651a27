import { Float, type Value } from "../../values/index.js";
import { CypherError, runtimeError, syntaxError } from "../errors.js";
import type { Clause, Expression, TransactionsOption } from "../parser/ast.js";
import type { CommitFailure, Row, Rows, Running } from "../run/running.js";
import { refuseDangling } from "../run/writes.js";
import type { Compiler, Operator } from "./compiler.js";
import { requireConstant } from "./constants.js";
import { wrongType } from "./failures.js";
import { accessesGraph, containsEntity, inspectedNames } from "./graph-access.js";
import type { Scope } from "./scope.js";
import { MAP } from "./types.js";

const ROWS_PER_TRANSACTION = 1000;

interface Body {
  rowsOf(row: Row, run: Running): Rows;
  /** Slots that receive its columns. */
  readonly outputs: readonly number[];
}

/** The clauses around the call. */
export interface Neighbours {
  /** Undefined inside another subquery, whose imports may hold entities. */
  readonly before: readonly Clause[] | undefined;
  readonly after: readonly Clause[];
}

/**
 * `CALL { … } IN TRANSACTIONS`. The caller commits at each pause that asks for it.
 *
 * Earlier clauses must see no batch and later clauses every batch. Rows are streamed only where
 * those clauses cannot tell the difference, which keeps an import in constant memory.
 */
export function inTransactions(
  c: Compiler,
  option: TransactionsOption,
  body: Body,
  scope: Scope,
  { before, after }: Neighbours,
): Operator["execute"] {
  const { rows: size, onError, report } = option;
  const count = size === undefined ? () => ROWS_PER_TRANSACTION : compileSize(c, size, scope);
  const status = report === undefined ? undefined : scope.declare(report, MAP).slot;
  if (status !== undefined && onError === "fail") {
    const message = "REPORT STATUS needs ON ERROR CONTINUE or ON ERROR BREAK";
    throw syntaxError("InvalidClauseComposition", message, option.at);
  }
  const streamsInput = before !== undefined && !accessesGraph(before);
  const streamsOutput = !accessesGraph(after);
  const inspected = inspectedNames(after, scope.names).map((name) => scope.peek(name)?.slot ?? 0);
  const mustWait = (row: Row) =>
    !streamsOutput || inspected.some((slot) => containsEntity(row[slot] as Value));
  return function* (input, run) {
    const size = count(run);
    const waiting: Row[] = [];
    let isBroken = false;
    for (const rows of batches(input, size, streamsInput)) {
      if (rows === null) {
        yield null;
        continue;
      }
      const result: Row[] | Error | undefined = isBroken
        ? undefined
        : yield* commit(rows, body, run);
      const failure: Error | undefined = result instanceof Error ? result : undefined;
      if (failure !== undefined && onError === "fail") throw failure;
      for (const row of Array.isArray(result) ? result : withNulls(rows, body.outputs)) {
        if (status !== undefined) row[status] = statusOf(isBroken, failure);
        if (waiting.length > 0 || mustWait(row)) waiting.push(row);
        else yield row;
      }
      isBroken ||= failure !== undefined && onError === "break";
    }
    yield* waiting;
  };
}

/** Drivers for JavaScript send whole numbers as floats, so those are accepted. */
function compileSize(c: Compiler, size: Expression, scope: Scope): (run: Running) => number {
  requireConstant(size, "The number of rows");
  const { evaluate, constant } = c.expression(size, scope);
  if (typeof constant === "number" && constant < 1)
    scope.frame.warnings.push({ kind: "EmptyBatch", subject: String(constant), at: size.at });
  return (run) => {
    const given = evaluate([], run);
    const value = given instanceof Float ? given.value : given;
    if (typeof value === "bigint" || Number.isInteger(value)) return Math.max(1, Number(value));
    throw wrongType("Integer as the number of rows", given, size.at);
  };
}

/** @param streams - yields the first batches before the input ends */
function* batches(input: Rows, size: number, streams: boolean): Generator<Row[] | null> {
  let rows: Row[] = [];
  for (const row of input) {
    if (row === null) {
      yield null;
      continue;
    }
    rows.push(row);
    if (!streams || rows.length < size) continue;
    yield rows;
    rows = [];
  }
  for (let at = 0; at < rows.length; at += size) yield rows.slice(at, at + size);
}

/** Runs one batch until it commits or fails. @returns its result rows, or why it failed */
function* commit(rows: readonly Row[], body: Body, run: Running): Generator<null, Row[] | Error> {
  const { writeSet, counters, deletedNodes } = run;
  for (;;) {
    const before = { counters: { ...counters }, deletedNodes: [...deletedNodes] };
    const { commits } = writeSet;
    const results: Row[] = [];
    const failure = yield* attempt(rows, body, run, results);
    deletedNodes.clear();
    if (failure === undefined) return results;
    // A nested IN TRANSACTIONS has committed part of this batch: a retry would repeat that part.
    if (writeSet.commits !== commits) return failure === "retry" ? notRepeatable() : failure;
    Object.assign(counters, before.counters);
    for (const [id, node] of before.deletedNodes) deletedNodes.set(id, node);
    if (failure !== "retry") return failure;
  }
}

function* attempt(
  rows: readonly Row[],
  body: Body,
  run: Running,
  results: Row[],
): Generator<null, CommitFailure | undefined> {
  const { writeSet } = run;
  const start = { mark: writeSet.mark(), commits: writeSet.commits };
  const mark = () => (writeSet.commits === start.commits ? start.mark : 0);
  try {
    for (const row of rows) {
      for (const found of body.rowsOf(row, run)) {
        if (found === null) yield null;
        else results.push(found);
      }
    }
    refuseDangling(run);
  } catch (error) {
    if (!(error instanceof CypherError) || error.detail === "Terminated") throw error;
    writeSet.undoTo(mark());
    return error;
  }
  const indexes = indexesOf(run);
  writeSet.endBatch(mark());
  run.commitWanted = true;
  yield null;
  run.commitWanted = false;
  // A plan that names a dropped index would find nothing.
  if (indexesOf(run) !== indexes) run.plans.clear();
  const failure = run.commitFailure;
  run.commitFailure = undefined;
  return failure;
}

function indexesOf({ writeSet: { source } }: Running): string {
  return JSON.stringify([source.indexes(), source.orderedIndexes()]);
}

function notRepeatable(): Error {
  const message =
    "A batch had a write conflict and cannot be retried, because an IN TRANSACTIONS inside it has committed: do not nest them";
  return runtimeError("Cancelled", "Outdated", message);
}

function withNulls(rows: readonly Row[], outputs: readonly number[]): readonly Row[] {
  for (const row of rows) for (const slot of outputs) row[slot] = null;
  return rows;
}

function statusOf(isSkipped: boolean, failure: Error | undefined): Value {
  return new Map<string, Value>([
    ["started", !isSkipped],
    ["committed", !isSkipped && failure === undefined],
    ["transactionId", null],
    ["errorMessage", failure?.message ?? null],
  ]);
}
