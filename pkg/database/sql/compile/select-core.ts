/** Compiles the clauses of one SELECT, after its FROM clause. */

import { SqlError, syntaxError } from "../errors.ts";
import type { Expression, Ordering, SelectCore, Target } from "../parser/ast.ts";
import type { KeyedSelect } from "./adjacency.ts";
import { type SelectClauses, selectSql } from "./clauses.ts";
import { distinctRows, firstOfEach } from "./duplicates.ts";
import type { ExpressionCompiler, Query } from "./expressions.ts";
import { withIndexScans } from "./index-scan.ts";
import { materializeUnindexed } from "./join-indexes.ts";
import { labelOf } from "./labels.ts";
import { checkSortable, sortable } from "./operators.ts";
import type { Scope } from "./scope.ts";
import { withSetFunctions } from "./set-functions.ts";
import { type From, restrict } from "./sources.ts";
import {
  type Block,
  clausesOf,
  withFixedValues,
  withGrouping,
  withVolatileOutputsLast,
  withWindows,
} from "./stages.ts";
import { EMPTY, isSameSql, type Sql, sql, verbatim } from "./tree.ts";
import { columnOf, type Typed } from "./typed.ts";
import { isVolatile } from "./volatile.ts";
import { watchedConjuncts } from "./watch.ts";

interface Output extends Typed {
  readonly name: string;
}

type Limits = Pick<SelectClauses, "limit" | "offset">;

export interface CoreInput {
  readonly core: SelectCore;
  readonly from: From;
  readonly scope: Scope;
  readonly order: readonly Ordering[];
  readonly compiler: ExpressionCompiler;
  limits(): Limits;
  /** Converts the output at an index to the type that the surrounding statement needs. */
  coerce(value: Typed, index: number): Typed;
  nextAlias(): string;
}

export function compileCore(input: CoreInput): Query {
  const { core, from, scope, compiler, nextAlias } = input;
  const where = conditionsOf(input);
  const compiledKeys = new Map<Expression, Typed>();
  const group = core.group.map((by) => groupKey(by, input, compiledKeys));
  scope.uses.length = 0;
  scope.groupBy(group.map((key) => key.sql));
  const outputs = core.targets
    .flatMap((target) => outputsOf(target, input, compiledKeys))
    .map((output, at) => ({ ...input.coerce(output, at), name: output.name }));
  const having = core.having === null ? [] : [havingOf(core.having, input)];
  const keyOf = (by: Expression): Typed => {
    const at = outputIndex(by, outputs, "ORDER BY");
    const value = at === undefined ? compiler.value(by, scope) : (outputs[at] as Output);
    checkSortable(value, by.position);
    return value;
  };
  const keys = input.order.map(({ by }) => keyOf(by));
  const distinctOn = typeof core.distinct === "string" ? [] : core.distinct.map(keyOf);
  checkDistinct(core, outputs, keys, distinctOn);
  const isGrouped = group.length > 0 || having.length > 0 || scope.aggregates > 0;
  if (isGrouped) checkGrouped(scope);
  const nodeKeys = core.distinct === "all" ? outputs.flatMap(({ nodeKey }) => nodeKey ?? []) : [];
  let block: Block = {
    from:
      from.sql === EMPTY
        ? undefined
        : withIndexScans(materializeUnindexed(from, where), from.filters),
    where,
    anchors: from.items.map(({ anchor }) => anchor),
    outputs: [...outputs.map((output) => output.sql), ...nodeKeys],
    order: input.order.map((one, at) => ({ ...one, sql: sortable(keys[at] as Typed) })),
    group: group.map(sortable),
    having,
    distinctOn: distinctOn.map(sortable),
  };
  block = withFixedValues(
    block,
    group.map((key) => key.sql),
    nextAlias,
  );
  if (isGrouped) block = withGrouping(block, scope.id, nextAlias());
  block = withSetFunctions(withWindows(block, scope.id, nextAlias), nextAlias);
  return finished(block, outputs, [...keys, ...distinctOn], input);
}

/** Applies DISTINCT, ORDER BY and LIMIT. */
function finished(
  unsorted: Block,
  outputs: readonly Output[],
  keys: readonly Typed[],
  { core, limits: limitsOf, nextAlias }: CoreInput,
): Query {
  const limits = limitsOf();
  const columns = outputs.map(({ name, ...value }) => columnOf(name, value));
  const isKey = (output: Output) =>
    core.distinct === "distinct" || keys.some((key) => isSameSql(key.sql, output.sql));
  const shared = unsorted.outputs.filter(
    (_, at) => at < outputs.length && isKey(outputs[at] as Output),
  );
  const all = withFixedValues(unsorted, shared, nextAlias);
  const block = { ...all, outputs: all.outputs.slice(0, outputs.length) };
  const clauses = { ...clausesOf(block), ...limits };
  if (core.distinct === "distinct") return { sql: distinctRows(columns, clauses), columns };
  if (core.distinct !== "all") return { sql: firstOfEach(block.distinctOn, clauses), columns };
  if ((block.order.length > 0 || limits.offset !== undefined) && block.outputs.some(isVolatile))
    return { sql: withVolatileOutputsLast(block, limits, nextAlias()), columns };
  const keyed = keyedSql(outputs, all.outputs.slice(outputs.length), clauses);
  return { sql: selectSql(clauses), columns, keyed };
}

function conditionsOf({ core: { where }, from, scope, compiler }: CoreInput): readonly Sql[] {
  const watches = from.isWatched ? [] : from.watches;
  if (where === null) return watches;
  const conditions = scope.within("WHERE", () =>
    from.isWatched
      ? [compiler.condition(where, scope, "WHERE")]
      : watchedConjuncts(where, scope, "WHERE", compiler),
  );
  restrict(from, { condition: where, tables: scope.tables, compiler });
  return [...watches, ...conditions];
}

const havingOf = (having: Expression, { scope, compiler }: CoreInput): Sql =>
  scope.within("HAVING", () => compiler.condition(having, scope, "HAVING"));

/**
 * A number is an output position. A name is an input column, or else an output.
 * @param compiled - receives the key, because a subquery in it would get other aliases the next time
 */
function groupKey(
  by: Expression,
  { core, scope, compiler }: CoreInput,
  compiled: Map<Expression, Typed>,
): Typed {
  type Item = { readonly name: string; readonly value: Expression | Typed };
  const items = core.targets.flatMap<Item>(({ value, alias }) =>
    value.kind === "all"
      ? scope.all(value.of, value.position).map((field) => ({ name: field.name, value: field }))
      : [{ name: alias ?? labelOf(value), value }],
  );
  const name = by.kind === "column" && by.path.length === 1 ? by.path[0]?.text : undefined;
  const isInput = scope.tables.some(({ fields }) => fields.some((one) => one.name === name));
  const key = items[(isInput ? undefined : outputIndex(by, items, "GROUP BY")) ?? -1]?.value ?? by;
  const value = "kind" in key ? scope.within("GROUP BY", () => compiler.value(key, scope)) : key;
  checkSortable(value, by.position);
  if ("kind" in key && key.kind !== "column") compiled.set(key, value);
  return value;
}

function outputsOf(
  { value, alias }: Target,
  { scope, compiler }: CoreInput,
  groupKeys: ReadonlyMap<Expression, Typed>,
): readonly Output[] {
  if (value.kind !== "all") {
    const { nodeKey, origin, ...output } = groupKeys.get(value) ?? compiler.compile(value, scope);
    const name = alias ?? labelOf(value);
    return [value.kind === "column" ? { ...output, nodeKey, origin, name } : { ...output, name }];
  }
  if (scope.tables.length === 0 && value.of.length === 0)
    throw syntaxError("SELECT * with no tables specified is not valid", value.position);
  return scope.all(value.of, value.position).map((field) => ({
    ...columnOf(field.name, field),
    sql: field.sql,
    nodeKey: field.nodeKey,
  }));
}

/** The output that a clause names by position or by name. */
export function outputIndex(
  by: Expression,
  outputs: readonly { readonly name: string; readonly sql?: Sql }[],
  clause: string,
): number | undefined {
  const { position } = by;
  if (by.kind === "text" || (by.kind === "number" && !/^-?\d+$/.test(by.value)))
    throw syntaxError(`non-integer constant in ${clause}`, position);
  if (by.kind === "number") {
    if (outputs[Number(by.value) - 1] !== undefined) return Number(by.value) - 1;
    const message = `${clause} position ${by.value} is not in select list`;
    throw new SqlError("42P10", message, { position });
  }
  if (by.kind !== "column" || by.path.length !== 1) return undefined;
  const [first, ...others] = outputs.filter(({ name }) => name === by.path[0]?.text);
  if (others.some((other) => other.sql && first?.sql && !isSameSql(other.sql, first.sql)))
    throw new SqlError("42702", `${clause} "${first?.name}" is ambiguous`, { position });
  return first && outputs.indexOf(first);
}

function checkDistinct(
  { distinct, position }: SelectCore,
  outputs: readonly Typed[],
  keys: readonly Typed[],
  distinctOn: readonly Typed[],
): void {
  const among = (values: readonly Typed[]) => (key: Typed) =>
    values.some((value) => isSameSql(value.sql, key.sql));
  if (distinct === "distinct") {
    for (const output of outputs) checkSortable(output, position);
    if (keys.every(among(outputs))) return;
    const message = "for SELECT DISTINCT, ORDER BY expressions must appear in select list";
    throw new SqlError("42P10", message, { position });
  }
  const end = keys.findIndex((key) => !among(distinctOn)(key));
  if (end < 0 || distinctOn.every(among(keys.slice(0, end)))) return;
  const message = "SELECT DISTINCT ON expressions must match initial ORDER BY expressions";
  throw new SqlError("42P10", message, { position });
}

function checkGrouped({ uses: [use] }: Scope): void {
  if (use === undefined) return;
  const message = `column "${use.name}" must appear in the GROUP BY clause or be used in an aggregate function`;
  throw new SqlError("42803", message, { position: use.position });
}

function keyedSql(
  outputs: readonly Output[],
  nodeKeys: readonly Sql[],
  clauses: SelectClauses,
): KeyedSelect | undefined {
  if (nodeKeys.length === 0) return undefined;
  const nodeIds = outputs.flatMap(({ nodeKey }, at) => (nodeKey === undefined ? [] : at + 1));
  const extraOutputs = nodeKeys.map((key, at) => sql`${key} AS ${verbatim(`k${nodeIds[at]}`)}`);
  return { sql: selectSql({ ...clauses, extraOutputs }), nodeIds };
}
