/** `apoc.when`, `apoc.case`, `apoc.do` and `apoc.cypher`: statements that are given as strings. */

import type { Value, ValueMap } from "../../../storage/values/index.ts";
import { ListBuilder } from "../executor/memory.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import type { Procedure } from "../procedure.ts";
import { ANY, LIST } from "../types.ts";
import { badArgument } from "./config.ts";
import {
  apocFunction,
  apocProcedure,
  type List,
  NO_ENTRIES,
  type Rows,
  takingHandles,
  volatile,
  writing,
} from "./define.ts";
import { nestedRows, prepareNested, quoted } from "./nested-query.ts";

/** Prefixes a statement with a WITH that declares each name as a variable. */
export function declaring(names: Iterable<string>, prefix: string, text: string): string {
  const items = [...names].map((name) => `${prefix}${quoted(name)} AS ${quoted(name)}`);
  return items.length === 0 ? text : `WITH ${items.join(", ")} ${text}`;
}

export const recordOf = (columns: readonly string[], row: List): ValueMap =>
  new Map(columns.map((name, at) => [name, row[at] ?? null]));

function* records(
  text: string | null,
  params: ValueMap | null,
  mayWrite: boolean,
  run: ExecutionState,
): Rows {
  if (!text) return yield [NO_ENTRIES];
  const statement = prepareNested(run, declaring(params?.keys() ?? [], "$", text), mayWrite);
  for (const row of nestedRows(run, statement, params ?? NO_ENTRIES))
    yield row && [recordOf(statement.columns, row)];
}

function chosenBranch(conditionals: List): string | undefined {
  const isValid = (item: Value, at: number): boolean =>
    at % 2 === 0 ? item === null || typeof item === "boolean" : typeof item === "string";
  if (conditionals.length % 2 !== 0 || !conditionals.every(isValid))
    throw badArgument(
      "conditionals must be an even number of items: each BOOLEAN condition, then its STRING query",
    );
  const at = conditionals.indexOf(true);
  return at < 0 ? undefined : (conditionals[at + 1] as string);
}

function firstColumn(
  text: string,
  params: ValueMap | null,
  limit: number,
  run: ExecutionState,
): List {
  const statement = prepareNested(run, declaring(params?.keys() ?? [], "$", text), false);
  const values = new ListBuilder(run.memory);
  for (const row of nestedRows(run, statement, params ?? NO_ENTRIES)) {
    if (row === null) run.context.checkCancelled?.();
    else values.add(row[0] ?? null);
    if (values.finish().length === limit) break;
  }
  return values.finish();
}

const VALUE = { value: "MAP" };
const OTHERWISE = { elseQuery: ["STRING?", ""], params: ["MAP?", NO_ENTRIES] } as const;
const STATEMENT = { statement: "STRING", params: "MAP?" } as const;

const conditionals = (prefix: string, mayWrite: boolean): Procedure[] => [
  apocProcedure(
    `${prefix}when`,
    "Runs one of two statements.",
    { condition: "BOOLEAN?", ifQuery: "STRING?", ...OTHERWISE },
    VALUE,
    ({ condition, ifQuery, elseQuery, params }, run) =>
      records(condition ? ifQuery : elseQuery, params, mayWrite, run),
  ),
  apocProcedure(
    `${prefix}case`,
    "Runs the statement after the first true condition.",
    { conditionals: "LIST", ...OTHERWISE },
    VALUE,
    ({ conditionals, elseQuery, params }, run) =>
      records(chosenBranch(conditionals) ?? elseQuery, params, mayWrite, run),
  ),
];

const runner = (name: string): Procedure =>
  apocProcedure(
    `cypher.${name}`,
    "Runs a statement.",
    STATEMENT,
    VALUE,
    ({ statement, params }, run) => records(statement, params, name !== "run", run),
  );

export const DYNAMIC_PROCEDURES: readonly Procedure[] = [
  ...conditionals("", false),
  runner("run"),
  ...[...conditionals("do.", true), runner("doIt"), runner("runWrite")].map(writing),
].map(takingHandles);

export const DYNAMIC_FUNCTIONS: readonly FunctionDefinition[] = [
  apocFunction(
    "cypher.runFirstColumnMany",
    "The first column of a query.",
    STATEMENT,
    LIST,
    ({ statement, params }, run) => firstColumn(statement, params, Infinity, run),
  ),
  apocFunction(
    "cypher.runFirstColumnSingle",
    "The first value of a query.",
    STATEMENT,
    ANY,
    ({ statement, params }, run) => firstColumn(statement, params, 1, run)[0] ?? null,
  ),
].map(volatile);
