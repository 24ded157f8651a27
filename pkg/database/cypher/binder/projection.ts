import { syntaxError } from "../errors.ts";
import type { Expression, Projection, ProjectionItem } from "../parser/ast.ts";
import type { Assignment, Step } from "../planner/plan.ts";
import { conjuncts } from "../planner/traversal.ts";
import { Aggregation, hasAggregate } from "./aggregation.ts";
import type { Binder, BoundClauses } from "./binder.ts";
import { fingerprint, namesIn, rewrite } from "./names.ts";
import { bindOrdering } from "./ordering.ts";
import type { Scope } from "./scope.ts";

/**
 * `WITH` and `RETURN`, after which only their items are in scope.
 * @param isExhaustive - producing the input commits batches
 */
export function bindProjection(
  b: Binder,
  projection: Projection,
  scope: Scope,
  isReturn: boolean,
  isExhaustive = false,
): BoundClauses {
  const items = allItems(projection, scope, isReturn);
  checkNames(items);
  if (!isReturn) warnOfShadowing(projection.items, scope);
  const aggregation = new Aggregation(b, scope, items);
  const { steps, after } = aggregation.isNeeded ? aggregation.bind() : bindItems(b, items, scope);
  const columns = items.map(({ name, at }) => ({ name, variable: after.use(name, at) }));
  if (projection.distinct)
    steps.push({ op: "distinct", keys: columns.map(({ variable }) => variable) });
  // Without DISTINCT or aggregation, the old variables can still be sorted by and filtered on.
  const visible = projection.distinct || aggregation.isNeeded ? after : scope.inner().adopt(after);
  steps.push(...bindOrdering(b, projection, items, visible, scope, isExhaustive));
  steps.push(...bindWhere(b, projection, items, visible, scope));
  checkAliases(projection, isReturn);
  return { steps, scope: after, columns };
}

function bindItems(
  b: Binder,
  items: readonly ProjectionItem[],
  scope: Scope,
): { steps: Step[]; after: Scope } {
  const after = scope.projected();
  const assignments: Assignment[] = [];
  for (const { expression, name } of items) {
    const value = b.expression(expression, scope);
    if (value.kind === "variable") after.alias(name, value);
    else assignments.push({ variable: after.declare(name, value.type), value });
  }
  return { steps: assignments.length > 0 ? [{ op: "projection", assignments }] : [], after };
}

/** After DISTINCT or aggregation, WHERE may repeat a projected expression whose variables are gone. */
function bindWhere(
  b: Binder,
  { where }: Projection,
  items: readonly ProjectionItem[],
  visible: Scope,
  before: Scope,
): readonly Step[] {
  if (where === undefined) return [];
  const isGone = (name: string) => before.has(name) && !visible.has(name);
  const repeatable = items.filter(
    ({ expression }) => [...namesIn(expression)].some(isGone) && !hasAggregate(b, expression),
  );
  const names = new Map(repeatable.map(({ expression, name }) => [fingerprint(expression), name]));
  const replace = (part: Expression): Expression | undefined => {
    const name = names.get(fingerprint(part));
    if (name !== undefined) return { kind: "variable", name, at: part.at };
    // Inside a comprehension that declares the name again, it is another variable.
    const declared = [
      "variable" in part ? part.variable : "",
      "accumulator" in part ? part.accumulator : "",
    ];
    return declared.some(isGone) ? part : undefined;
  };
  const predicate = names.size === 0 ? where : rewrite(where, replace);
  return [{ op: "filter", predicates: conjuncts(b.predicate(predicate, visible)) }];
}

/** Checked last, because an error in the expression itself matters more. */
function checkAliases(projection: Projection, isReturn: boolean): void {
  for (const { alias, expression, name, at } of isReturn ? [] : projection.items) {
    if (alias !== undefined || expression.kind === "variable") continue;
    const message = `Expression in WITH must be aliased: write ${name} AS a_name`;
    throw syntaxError("NoExpressionAlias", message, at);
  }
}

/** With `*` written out. */
function allItems(projection: Projection, scope: Scope, isReturn: boolean): ProjectionItem[] {
  const { at, star } = projection;
  const visible = star ? scope.names.filter((name) => !name.startsWith(" ")).sort() : [];
  // Imports stay in scope anyway; as items they would become grouping keys or duplicate columns.
  // A listed item replaces the variable of that name.
  const isReplaced = (name: string) => projection.items.some((item) => item.name === name);
  const own = visible.filter((name) => !scope.isImport(name) && !isReplaced(name));
  const needsColumn = isReturn && projection.items.length === 0;
  const names = needsColumn && own.length === 0 ? visible : own;
  if (star && names.length === 0 && needsColumn) {
    const message = "RETURN * is not allowed when there are no variables in scope";
    throw syntaxError("NoVariablesInScope", message, at);
  }
  const starred = names.map((name) => ({
    expression: { kind: "variable", name, at } as const,
    name,
    at,
  }));
  return [...starred, ...projection.items];
}

/** Neo4j rejects this. It stays accepted for the queries of released versions. */
function warnOfShadowing(items: readonly ProjectionItem[], scope: Scope): void {
  for (const { name, expression, at } of items) {
    const isSame = expression.kind === "variable" && expression.name === name;
    if (scope.isImport(name) && !isSame)
      scope.frame.warnings.push({ kind: "ShadowedVariable", subject: name, at });
  }
}

function checkNames(items: readonly ProjectionItem[]): void {
  const names = new Set<string>();
  for (const { name, at } of items) {
    if (names.has(name)) {
      const message = `Multiple result columns with the same name '${name}' are not supported: rename one with AS`;
      throw syntaxError("ColumnNameConflict", message, at);
    }
    names.add(name);
  }
}
