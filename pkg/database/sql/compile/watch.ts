/**
 * Cancellation points. better-sqlite3 cannot interrupt a statement, so the generated SQL calls
 * `_watch`, which throws to cancel. SQLite evaluates a condition in the outermost loop in which all
 * its columns are available, and the conditions of one loop in the order written. One leading call
 * per table, each depending on only that table, therefore runs in every iteration of every loop.
 */
import type { Expression } from "../parser/ast.ts";
import type { Scope, Table } from "./scope.ts";
import { type Sql, sql } from "./tree.ts";

/** The CASE ties the call to the table's loop without evaluating the column, which could fail. */
export const watchOf = ({ anchor }: Pick<Table, "anchor">): Sql =>
  sql`_watch(CASE WHEN 0 THEN ${anchor} END)`;

/** The operands of a condition's top-level ANDs. */
export const conjunctsOf = (condition: Expression): readonly Expression[] =>
  condition.kind === "and" ? condition.parts.flatMap(conjunctsOf) : [condition];

/**
 * Hides an equality from SQLite's constant propagation, which would replace a watch's column with
 * the constant and move the watch out of its loop. Index selection and pushdown ignore the COLLATE.
 */
export const unpropagated = (equality: Sql): Sql => sql`(${equality}) COLLATE BINARY`;

/** Compiles a WHERE or ON condition that follows watches. */
export function watchedConjuncts(
  condition: Expression,
  scope: Scope,
  place: string,
  compiler: { condition(expression: Expression, scope: Scope, place: string): Sql },
): readonly Sql[] {
  const conjuncts = conjunctsOf(condition);
  return conjuncts.map((one) => {
    const compiled = compiler.condition(one, scope, conjuncts.length > 1 ? "AND" : place);
    const isEquality = one.kind === "in" || (one.kind === "operator" && one.operator === "=");
    return isEquality ? unpropagated(compiled) : compiled;
  });
}
