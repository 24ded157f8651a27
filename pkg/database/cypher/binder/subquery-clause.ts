import { syntaxError } from "../errors.ts";
import type { Clause, ClauseOf, Query, SingleQuery, TransactionsOption } from "../parser/ast.ts";
import type { Step, Subquery, Variable } from "../planner/plan.ts";
import { ANY, MAP } from "../types.ts";
import { type Binder, type BoundClauses, pipeline } from "./binder.ts";
import { requireConstant } from "./constants.ts";
import { literal } from "./expressions.ts";
import { accessesGraph, inspectedNames } from "./graph-access.ts";
import { alreadyBound } from "./patterns.ts";
import { Scope } from "./scope.ts";

const ROWS_PER_TRANSACTION = 1000;

type BindQuery = (
  query: Query,
  scope: Scope,
  scopeOf: (part: SingleQuery) => Scope,
) => BoundClauses;

/** What the enclosing query knows about a subquery call. */
export interface CallContext {
  readonly writes: boolean;
  /** It has IN TRANSACTIONS, or contains a call that has. */
  readonly commits: boolean;
  /** The earlier clauses; undefined inside another subquery, whose imports may hold entities. */
  readonly before: readonly Clause[] | undefined;
  readonly after: readonly Clause[];
}

/** `CALL { … }`: the body runs once for each row, and its columns are added to the row. */
export function bindSubqueryCall(
  b: Binder,
  clause: ClauseOf<"subquery-call">,
  scope: Scope,
  bindQuery: BindQuery,
  context: CallContext,
): readonly Step[] {
  const { optional: isOptional, transactions, query } = clause;
  const steps = context.commits ? replaceKeysByValues(scope) : [];
  const inner = importedScope(clause, scope);
  const bound = bindQuery(query, inner, (part) =>
    clause.imports === undefined ? importedByWith(part, scope) : inner.inner(),
  );
  const results = bound.columns.map(({ name, variable }) => {
    if (scope.isDeclared(name)) throw alreadyBound(name, clause.at);
    return scope.declare(name, ANY, context.commits ? "value" : variable.holds);
  });
  const call = {
    body: pipeline(
      bound.steps,
      bound.columns.map(({ variable }) => variable),
    ),
    results,
    isOptional,
  };
  if (transactions === undefined)
    return [...steps, { op: "apply", writes: context.writes, ...call }];
  return [...steps, bindTransactions(b, transactions, call, scope, context)];
}

/**
 * A local key does not survive a commit: a new entity gets another one, and a deleted entity's id can
 * no longer be looked up. The variables are therefore rebound to values, which carry the id.
 */
export function replaceKeysByValues(scope: Scope): Step[] {
  const assignments = scope.names.flatMap((name) => {
    const value = scope.peek(name) as Variable;
    return value.holds === "value" ? [] : { variable: scope.declare(name, value.type), value };
  });
  return assignments.length > 0 ? [{ op: "projection", assignments }] : [];
}

/**
 * Earlier clauses must see no batch, and later clauses every batch. Rows are streamed only where
 * those clauses cannot tell the difference, which keeps an import in constant memory.
 */
function bindTransactions(
  b: Binder,
  { rows, onError, report, at }: TransactionsOption,
  call: Subquery,
  scope: Scope,
  { before, after }: CallContext,
): Step {
  if (rows !== undefined) requireConstant(rows, "The number of rows");
  const size = rows === undefined ? literal(ROWS_PER_TRANSACTION, at) : b.expression(rows, scope);
  if (size.kind === "literal" && typeof size.value === "number" && size.value < 1)
    scope.frame.warnings.push({
      kind: "EmptyBatch",
      subject: String(size.value),
      at: rows?.at ?? at,
    });
  const status = report === undefined ? undefined : scope.declare(report, MAP);
  if (status !== undefined && onError === "fail") {
    const message = "REPORT STATUS needs ON ERROR CONTINUE or ON ERROR BREAK";
    throw syntaxError("InvalidClauseComposition", message, at);
  }
  const streamsInput = before !== undefined && !accessesGraph(before);
  const inspected = accessesGraph(after)
    ? undefined
    : inspectedNames(after, scope.names).map((name) => scope.use(name, at));
  return {
    op: "transactions",
    ...call,
    size,
    onError,
    status,
    streamsInput,
    inspected,
    at: rows?.at ?? at,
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
