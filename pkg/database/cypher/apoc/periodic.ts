/**
 * `apoc.periodic.iterate` and `commit`. In autocommit mode each batch commits, as for IN TRANSACTIONS.
 * In an explicit transaction or after a write, a batch is a savepoint, and commits with the transaction.
 */

import {
  EdgeValue,
  isList,
  isMap,
  NodeValue,
  typeName,
  type Value,
  type ValueMap,
} from "../../../storage/values/index.ts";
import type { Counters, NestedStatement } from "../context.ts";
import { PAUSE, type Pauses } from "../executor/cursor.ts";
import { Reservation } from "../executor/memory.ts";
import { commitBatch } from "../executor/operators/transactions.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { Procedure } from "../procedure.ts";
import { badArgument, Config } from "./config.ts";
import { apocProcedure, type List, mapOf, NO_ENTRIES, type Rows } from "./define.ts";
import { declaring, recordOf } from "./dynamic.ts";
import { nestedRows, type Pausing, prepareNested } from "./nested-query.ts";

const BATCH_SIZE = 10_000;
const BATCH_MODES = ["BATCH", "BATCH_SINGLE", "SINGLE"];
/** Further messages are counted together, since each may contain a different value. */
const MESSAGES_MAX = 1_000;

/** Runs the work as one batch. @returns why it was rolled back */
function* runBatch(work: () => Pauses, run: ExecutionState): Pausing<Error | undefined> {
  const batch = commitBatch(work, run, run.context.commitsBatches === true);
  for (let step = batch.next(); ; step = batch.next()) {
    if (step.done) return step.value;
    yield null;
  }
}

function countError(errors: Map<string, number>, { message }: Error): void {
  const key = errors.size < MESSAGES_MAX || errors.has(message) ? message : "Other errors";
  errors.set(key, (errors.get(key) ?? 0) + 1);
}

/** Measures whole seconds. */
function stopwatch({ context: { monotonicMs = () => 0 } }: ExecutionState): () => number {
  const startMs = monotonicMs();
  return () => Math.floor((monotonicMs() - startMs) / 1_000);
}

function iterateOptions(given: Value) {
  const config = new Config(given, [
    "batchSize",
    "batchMode",
    "iterateList",
    "params",
    "retries",
    "failedParams",
    "parallel",
    "concurrency",
  ]);
  // Both only permit concurrent batches, so a serial execution satisfies every valid value.
  config.boolean("parallel", false);
  config.count("concurrency", 1, 1);
  const mode =
    config.string("batchMode").toUpperCase() ||
    (config.boolean("iterateList", true) ? "BATCH" : "SINGLE");
  if (!BATCH_MODES.includes(mode))
    throw badArgument(`batchMode must be one of ${BATCH_MODES.join(", ")}`);
  return {
    mode,
    size: config.count("batchSize", BATCH_SIZE, 1),
    retries: config.count("retries", 0, 0),
    failedParams: config.count("failedParams", -1, -1),
    params: config.map("params"),
  };
}

/** An action that binds a column or `$_batch` itself is left as it is, as in APOC. */
function actionText(
  action: string,
  mode: string,
  columns: readonly string[],
): [text: string, isPerRow: boolean] {
  const bound = [...action.matchAll(/\$(?:`([^`]+)`|([\p{L}\d_]+))\s+AS\s/giu)].map(
    ([, name, plain]) => name ?? plain,
  );
  if (columns.some((name) => bound.includes(name))) return [action, true];
  if (mode === "SINGLE") return [declaring(columns, "$", action), true];
  if (mode === "BATCH_SINGLE" || /UNWIND\s+\$_batch\s+AS\s/i.test(action)) return [action, false];
  return [`UNWIND $_batch AS _batch ${declaring(columns, "_batch.", action)}`, false];
}

/** Drops the content of entities, which a later batch must read again. */
function withHandles(value: Value, run: ExecutionState): Value {
  if (isList(value)) return value.map((item) => withHandles(item, run));
  if (isMap(value)) return new Map([...value].map(([key, item]) => [key, withHandles(item, run)]));
  if (!(value instanceof NodeValue || value instanceof EdgeValue)) return value;
  const key = run.graph.keyOf(value);
  return key === undefined ? value : run.graph.handle(value.kind, key);
}

/** A snapshot does not outlive a commit, so all rows are read before the first batch. */
function* readAll(
  source: NestedStatement,
  params: ValueMap,
  memory: Reservation,
  run: ExecutionState,
): Pausing<List[]> {
  const rows: List[] = [];
  for (const row of nestedRows(run, source, params)) {
    if (row === null || run.isDue()) yield null;
    if (row === null) continue;
    const kept = withHandles(row, run) as List;
    memory.addItem(kept, rows.push(kept));
  }
  return rows;
}

function* iterate(sourceText: string, action: string, given: Value, run: ExecutionState): Rows {
  const { mode, size, retries, failedParams, params } = iterateOptions(given);
  const elapsed = stopwatch(run);
  const source = prepareNested(run, sourceText, true);
  const [text, isPerRow] = actionText(action, mode, source.columns);
  const statement = prepareNested(run, text, true);
  const memory = new Reservation(run.memory);
  const rows = yield* readAll(source, params, memory, run);
  const before = { ...run.counters };
  const errors = new Map<string, number>();
  const failedRows = new Map<string, Value>();
  const totals = { batches: 0, failedBatches: 0, failed: 0, retries: 0 };
  for (let from = 0; from < rows.length; from += size, totals.batches += 1) {
    const batch = rows.slice(from, from + size).map((row) => recordOf(source.columns, row));
    function* work(): Pauses {
      for (const [at, row] of (isPerRow ? batch : [NO_ENTRIES]).entries()) {
        const parameters = new Map([...params, ...row, ["_count", from + at], ["_batch", batch]]);
        if (run.isDue()) yield PAUSE;
        for (const result of nestedRows(run, statement, parameters))
          if (result === null || run.isDue()) yield PAUSE;
      }
    }
    let failure = yield* runBatch(work, run);
    for (let left = retries; failure !== undefined && left > 0; left -= 1, totals.retries += 1)
      failure = yield* runBatch(work, run);
    if (failure === undefined) continue;
    countError(errors, failure);
    totals.failedBatches += 1;
    totals.failed += batch.length;
    if (failedParams >= 0) failedRows.set(String(totals.batches), batch.slice(0, failedParams + 1));
  }
  memory.release();
  const { batches, failedBatches, failed } = totals;
  const summary = (total: number, failed: number): Value =>
    mapOf({ total, committed: total - failed, failed, errors });
  const updates = (Object.keys(before) as (keyof Counters)[]).map(
    (name) => [name, run.counters[name] - before[name]] as const,
  );
  yield [
    ...[
      batches,
      rows.length,
      elapsed(),
      rows.length - failed,
      failed,
      failedBatches,
      totals.retries,
    ],
    ...[
      errors,
      summary(batches, failedBatches),
      summary(rows.length, failed),
      false,
      failedRows,
      new Map(updates),
    ],
  ];
}

function* commit(text: string, params: ValueMap, run: ExecutionState): Rows {
  const statement = prepareNested(run, text, true);
  if (!/\blimit\b/i.test(text) || statement.columns.length !== 1)
    throw badArgument(
      "The statement must contain a LIMIT, and return the number of updates as its only column",
    );
  const elapsed = stopwatch(run);
  let total = 0;
  for (let executions = 0, previous = 0; ; executions += 1) {
    const attempt = { updates: 0, hasRun: false };
    const failure = yield* runBatch(function* () {
      Object.assign(attempt, { updates: 0, hasRun: false });
      for (const row of nestedRows(
        run,
        statement,
        new Map([["_count", previous], ["_total", total], ...params]),
      )) {
        if (row === null || run.isDue()) yield PAUSE;
        if (row === null) continue;
        if (typeName(row[0] ?? null) !== "INTEGER")
          throw badArgument("The statement must return an INTEGER");
        attempt.updates += Number(row[0]);
      }
      attempt.hasRun = true;
    }, run);
    previous = failure === undefined ? attempt.updates : 0;
    total += previous;
    if (previous > 0) continue;
    const failures = (isOwn: boolean): List =>
      failure && isOwn ? [1, new Map([[failure.message, 1]])] : [0, NO_ENTRIES];
    return yield [
      total,
      executions,
      elapsed(),
      executions + 1,
      ...failures(!attempt.hasRun),
      ...failures(attempt.hasRun),
      false,
    ];
  }
}

const integers = (...names: readonly string[]): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, "INTEGER"]));

export const PERIODIC_PROCEDURES: readonly Procedure[] = [
  apocProcedure(
    "periodic.iterate",
    "Runs an action for the rows of a query, in batches.",
    { cypherIterate: "STRING", cypherAction: "STRING", config: "MAP?" },
    {
      ...integers(
        "batches",
        "total",
        "timeTaken",
        "committedOperations",
        "failedOperations",
        "failedBatches",
        "retries",
      ),
      ...{
        errorMessages: "MAP",
        batch: "MAP",
        operations: "MAP",
        wasTerminated: "BOOLEAN",
        failedParams: "MAP",
        updateStatistics: "MAP",
      },
    },
    ({ cypherIterate, cypherAction, config }, run) =>
      iterate(cypherIterate, cypherAction, config, run),
  ),
  apocProcedure(
    "periodic.commit",
    "Repeats a statement in batches until it returns 0.",
    { statement: "STRING", params: ["MAP?", NO_ENTRIES] },
    {
      ...integers("updates", "executions", "runtime", "batches", "failedBatches"),
      ...{
        batchErrors: "MAP",
        failedCommits: "INTEGER",
        commitErrors: "MAP",
        wasTerminated: "BOOLEAN",
      },
    },
    ({ statement, params }, run) => commit(statement, params ?? NO_ENTRIES, run),
  ),
].map((procedure) => ({ ...procedure, mode: "write", commitsBatches: true }));
