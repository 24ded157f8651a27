import type { FunctionSet } from "../functions/definition.ts";
import type { Expression, PathPattern, Query } from "../parser/ast.ts";
import type { Expr, Pipeline, Step, Variable } from "../planner/plan.ts";
import type { Procedure } from "../procedure.ts";
import type { Scope } from "./scope.ts";

export interface Column {
  readonly name: string;
  readonly variable: Variable;
}

/** Bound clauses, with the scope after them and the columns that they return. */
export interface BoundClauses {
  readonly steps: readonly Step[];
  readonly columns: readonly Column[];
  readonly scope: Scope;
}

/**
 * Resolves names, checks types and turns the syntax tree into a logical plan. Its parts reach each
 * other through this interface: expressions hold patterns and queries, which hold expressions.
 */
export interface Binder {
  /** By lower-case name. */
  readonly procedures: ReadonlyMap<string, Procedure>;
  readonly functions: FunctionSet;
  expression(expression: Expression, scope: Scope): Expr;
  /** The same where a truth value is expected. Only there may a pattern stand by itself. */
  predicate(expression: Expression, scope: Scope): Expr;
  /** Declares the pattern's new variables in the scope. */
  pattern(pattern: PathPattern, where: Expression | undefined, scope: Scope): Step;
  /** A read-only query that sees the scope's variables. */
  subquery(query: Query, scope: Scope): Pipeline;
}

export function pipeline(steps: readonly Step[], outputs: readonly Variable[] = []): Pipeline {
  return { kind: "pipeline", steps, outputs };
}
