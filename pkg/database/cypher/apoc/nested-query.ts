/** Statements that run inside the calling statement, on its write set. */

import type { Value, ValueMap } from "../../../storage/values/index.ts";
import type { Counters, NestedStatement, QueryContext } from "../context.ts";
import type { ExecutionState } from "../executor/state.ts";
import { badArgument } from "./config.ts";

/** Work that yields null at each pause. */
export type Pausing<T> = Generator<null, T>;

/** A statement can pass its own text to itself. */
const DEPTH_MAX = 32;
const depths = new WeakMap<QueryContext, number>();

/** Quotes a label, type or key for the text of a query. */
export const quoted = (name: Value): string => `\`${String(name).replaceAll("`", "``")}\``;

/**
 * The session authorizes and routes a statement by its own clauses and the modes of its procedures,
 * so a nested statement must need nothing beyond these.
 */
export function prepareNested(
  run: ExecutionState,
  text: string,
  mayWrite: boolean,
): NestedStatement {
  const statement = run.context.prepare?.(text);
  if (statement === undefined) throw new Error("this engine cannot run nested statements");
  const { changesSchema, userCommand, listsUsers, listsTransactions, describesServer } = statement;
  const isListing = listsUsers || listsTransactions || statement.listsConflicts;
  const isAdministration = userCommand || isListing || describesServer;
  const refused = [
    [isAdministration || statement.database === "system", "be an administration command"],
    [changesSchema, "change indexes or constraints"],
    [statement.commitsItself, "use IN TRANSACTIONS"],
    [statement.mode !== "run", "use EXPLAIN or PROFILE"],
  ].find(([applies]) => applies);
  if (refused) throw badArgument(`A nested statement cannot ${refused[1]}: send it on its own`);
  if (statement.writes && !mayWrite)
    throw badArgument(
      "This nested statement may only read: to write, use apoc.do.when, apoc.do.case or apoc.cypher.doIt",
    );
  return statement;
}

/** Streams the rows of a statement, and adds to the caller's counters. */
export function* nestedRows(
  run: ExecutionState,
  statement: NestedStatement,
  parameters: ValueMap,
): Generator<readonly Value[] | null, void> {
  const depth = (depths.get(run.context) ?? 0) + 1;
  if (depth > DEPTH_MAX) throw badArgument(`Statements are nested more than ${DEPTH_MAX} deep`);
  const context = { ...run.context, parameters, commitsBatches: false };
  depths.set(context, depth);
  const execution = statement.start(context);
  // The caller may be canceled at a pause, and then never resumes this generator.
  const close = (): void => execution.close();
  run.cleanups.push(close);
  try {
    for (let progress = execution.advance(); progress !== "end"; progress = execution.advance())
      yield progress === "row" ? execution.row : null;
  } finally {
    close();
    const at = run.cleanups.lastIndexOf(close);
    if (at >= 0) run.cleanups.splice(at, 1);
  }
  for (const name of Object.keys(run.counters) as (keyof Counters)[])
    run.counters[name] += execution.counters[name];
}

/** The rows of a query that a procedure has composed itself. */
export function* nestedQuery(
  run: ExecutionState,
  text: string,
  values: Readonly<Record<string, Value>> = {},
): Pausing<(readonly Value[])[]> {
  const rows: (readonly Value[])[] = [];
  for (const row of nestedRows(
    run,
    prepareNested(run, text, true),
    new Map(Object.entries(values)),
  )) {
    if (row === null) yield null;
    else rows.push(row);
  }
  return rows;
}

/** The first value of the first row. */
export function* nestedValue(...query: Parameters<typeof nestedQuery>): Pausing<Value> {
  return (yield* nestedQuery(...query))[0]?.[0] ?? null;
}

/** Completes the work inside a function, which can be canceled but cannot pause. */
export function withoutPausing<T>(work: Pausing<T>, { context }: ExecutionState): T {
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
    context.checkCancelled?.();
  }
}
