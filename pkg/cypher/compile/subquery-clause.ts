import type { Value } from "../../values/index.js";
import { single } from "../match/run-steps.js";
import type { ClauseOf, Query, SingleQuery } from "../parser/ast.js";
import { operator } from "../run/row-operators.js";
import type { Row, Rows, Running } from "../run/running.js";
import type { Compiler, Operator } from "./compiler.js";
import { inTransactions, type Neighbours } from "./in-transactions.js";
import { alreadyBound } from "./patterns.js";
import type { Column } from "./projection.js";
import { type Imports, Scope } from "./scope.js";
import { ANY } from "./types.js";

interface Body {
  readonly operators: readonly Operator[];
  readonly columns: readonly Column[];
}

type CompileQuery = (
  c: Compiler,
  query: Query,
  scope: Scope,
  place: { isCall: boolean; scopeOf?: (part: SingleQuery) => Scope },
) => Body;

interface Call {
  readonly operators: readonly Operator[];
  readonly imports: Imports;
  /** Columns of the body, at their slots outside. */
  readonly outputs: readonly { readonly from: number; readonly to: number }[];
  readonly optional: boolean;
}

/** `CALL { … }`: the body runs once for each row, and its columns are added to it. */
export function compileSubqueryCall(
  c: Compiler,
  clause: ClauseOf<"subquery-call">,
  scope: Scope,
  compileQuery: CompileQuery,
  { writes, ...neighbours }: Neighbours & { readonly writes: boolean },
): Operator {
  const { optional, transactions, query } = clause;
  const inner = importedScope(clause, scope);
  const scopeOf = (part: SingleQuery) =>
    clause.imports === undefined ? importedByWith(part, scope) : inner.inner();
  const { operators, columns } = compileQuery(c, query, inner, { isCall: true, scopeOf });
  const outputs = columns.map(({ name, slot }) => {
    if (scope.isDeclared(name)) throw alreadyBound(name, clause.at);
    return { from: slot, to: scope.declare(name, ANY).slot };
  });
  const call = { operators, imports: inner.imports, outputs, optional };
  const children = (run: Running | undefined) => operators.flatMap((one) => one.describe(run));
  if (transactions !== undefined) {
    const body = {
      rowsOf: (row: Row, run: Running) => bodyRows(call, row, run),
      outputs: outputs.map(({ to }) => to),
    };
    const execute = inTransactions(c, transactions, body, scope, neighbours);
    return operator("TransactionForeach", "", execute, children);
  }
  if (!writes) return operator("Apply", "", forEachRow(call), children);
  const execute = function* (input: Rows, run: Running): Rows {
    const rows: Row[] = [];
    // A body that writes must have run for every row before the next clause sees one.
    for (const row of input) {
      if (row === null) yield null;
      else rows.push(row);
    }
    const results: Row[] = [];
    for (const row of rows) {
      for (const result of bodyRows(call, row, run)) {
        if (result === null) yield null;
        else results.push(result);
      }
    }
    yield* results;
  };
  return operator("Apply", "", execute, children);
}

function forEachRow(call: Call): Operator["execute"] {
  return function* (input, run) {
    for (const row of input) {
      if (row === null) yield null;
      else yield* bodyRows(call, row, run);
    }
  };
}

/** What a scope clause, `CALL (a, b)` or `CALL (*)`, imports. */
function importedScope({ imports = [] }: ClauseOf<"subquery-call">, scope: Scope): Scope {
  if (imports === "*") return scope.importingAll();
  return new Scope(
    scope.frame,
    new Map(imports.map(({ name, at }) => [name, scope.use(name, at)])),
  );
}

/**
 * Without a scope clause, each branch of a UNION imports what its own leading WITH names. Those are
 * ordinary variables, which a later WITH drops.
 */
function importedByWith({ clauses: [first] }: SingleQuery, scope: Scope): Scope {
  const inner = new Scope(scope.frame);
  if (first?.kind !== "with") return inner;
  const names = first.projection.star
    ? scope.names
    : first.projection.items.flatMap(({ expression }) =>
        expression.kind === "variable" ? [expression.name] : [],
      );
  for (const name of names) {
    if (scope.has(name)) inner.alias(name, scope.use(name, first.at));
  }
  return inner;
}

function* bodyRows({ operators, imports, outputs, optional }: Call, row: Row, run: Running): Rows {
  if (imports.size > 0) run.argumentRows.set(imports, row);
  let rows: Rows = single(row.slice());
  for (const one of operators) rows = run.counted(one, one.execute(rows, run));
  let isFound = false;
  for (const found of rows) {
    if (found === null) {
      yield null;
      continue;
    }
    isFound = true;
    if (outputs.length === 0) continue;
    const next = row.slice();
    for (const { from, to } of outputs) next[to] = found[from] as Value;
    yield next;
  }
  if (outputs.length > 0 && (isFound || !optional)) return;
  for (const { to } of outputs) row[to] = null;
  yield row;
}
