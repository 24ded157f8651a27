import { syntaxError } from "../errors.js";
import type { Expression, Projection, ProjectionItem } from "../parser/ast.js";
import { distinctRows, filterRows, projectRows } from "../run/row-operators.js";
import { Aggregation, hasAggregate } from "./aggregation.js";
import type { Compiled, Compiler, Operator } from "./compiler.js";
import { describeExpression } from "./describe.js";
import { fingerprint, namesIn, rewrite } from "./names.js";
import { compileOrdering, type InputTraits } from "./ordering.js";
import type { Scope } from "./scope.js";

export interface Projected {
  readonly operators: readonly Operator[];
  /** What later clauses see. */
  readonly scope: Scope;
  readonly columns: readonly Column[];
}

export interface Column {
  readonly name: string;
  readonly slot: number;
}

/** `WITH` and `RETURN`: new variables, and nothing else remains of the old ones. */
export function compileProjection(
  c: Compiler,
  projection: Projection,
  scope: Scope,
  isReturn: boolean,
  input: InputTraits = {},
): Projected {
  const projected = project(c, projection, scope, isReturn, input);
  checkAliases(projection, isReturn);
  return projected;
}

function project(
  c: Compiler,
  projection: Projection,
  scope: Scope,
  isReturn: boolean,
  input: InputTraits,
): Projected {
  const items = allItems(projection, scope, isReturn);
  checkNames(items);
  if (!isReturn) warnOfShadowing(projection.items, scope);
  const aggregation = new Aggregation(c, scope, items);
  if (aggregation.isNeeded) return aggregated(c, projection, scope, items, aggregation, input);
  const after = scope.projected();
  const sets: { slot: number; compiled: Compiled }[] = [];
  for (const item of items) {
    const { expression } = item;
    if (expression.kind === "variable") {
      after.alias(item.name, scope.use(expression.name, expression.at));
    } else {
      const compiled = c.expression(expression, scope);
      sets.push({ slot: after.declare(item.name, compiled.type).slot, compiled });
    }
  }
  const operators: Operator[] = [];
  if (sets.length > 0) operators.push(projectRows(sets, describeItems(items)));
  const columns = columnsOf(items, after);
  if (projection.distinct) operators.push(distinctRows(columns.map(({ slot }) => slot)));
  // Without DISTINCT the old variables can still be sorted by and filtered on.
  const visible = projection.distinct ? after : scope.inner().adopt(after);
  operators.push(...compileOrdering(c, projection, items, visible, scope, input));
  operators.push(...compileWhere(c, projection, items, visible, scope));
  return { operators, scope: after, columns };
}

function aggregated(
  c: Compiler,
  projection: Projection,
  scope: Scope,
  items: readonly ProjectionItem[],
  aggregation: Aggregation,
  input: InputTraits,
): Projected {
  const { operators, after } = aggregation.compile(describeItems(items));
  const columns = columnsOf(items, after);
  if (projection.distinct) operators.push(distinctRows(columns.map(({ slot }) => slot)));
  operators.push(...compileOrdering(c, projection, items, after, scope, input));
  operators.push(...compileWhere(c, projection, items, after, scope));
  return { operators, scope: after, columns };
}

/** After DISTINCT or aggregation, WHERE may repeat a projected expression whose variables are gone. */
function compileWhere(
  c: Compiler,
  { where }: Projection,
  items: readonly ProjectionItem[],
  visible: Scope,
  before: Scope,
): readonly Operator[] {
  if (where === undefined) return [];
  const isGone = (name: string) => before.has(name) && !visible.has(name);
  const repeatable = items.filter(
    ({ expression }) => [...namesIn(expression)].some(isGone) && !hasAggregate(c, expression),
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
  return [filterRows(c.predicate(predicate, visible), where.at, describeExpression(where))];
}

function columnsOf(items: readonly ProjectionItem[], scope: Scope): readonly Column[] {
  return items.map(({ name, at }) => ({ name, slot: scope.use(name, at).slot }));
}

function describeItems(items: readonly ProjectionItem[]): string {
  return items
    .map(({ expression, name }) => {
      const text = describeExpression(expression);
      return text === name ? text : `${text} AS ${name}`;
    })
    .join(", ");
}

/** Asked last: what is wrong with the expression itself matters more. */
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
