/** Compiles calls of aggregate and window functions. */
import { SqlError, unsupported } from "../errors.ts";
import { isAggregate, resolveCall } from "../functions/signatures.ts";
import type { FunctionCall } from "../parser/ast.ts";
import { isArray, isNumber } from "../types/types.ts";
import { cast } from "./casts.ts";
import { type AggregateClauses, aggregateCall } from "./clauses.ts";
import { COLLECTING, collectingAggregate } from "./collecting-aggregates.ts";
import { meteredGroup, meteredInput } from "./metering.ts";
import { checkSortable, sortable, withoutCollation } from "./operators.ts";
import type { Compiler, Scope } from "./scope.ts";
import { hasTrait, isSameSql, marked, type Sql, someNode, sql, TRAIT } from "./tree.ts";
import type { Typed } from "./typed.ts";
import { offsetFunction, windowClauses } from "./windows.ts";

const ORDERED_SET = new Set(["percentile_cont", "percentile_disc", "mode"]);

export const isAggregateOnly = (name: string): boolean =>
  COLLECTING.has(name) || ORDERED_SET.has(name) || isAggregate(name);

export function aggregateSql(call: FunctionCall, scope: Scope, compiler: Compiler): Typed {
  const { over, position } = call;
  const before = scope.levels.map((level) => ({
    level,
    uses: level.uses.length,
    references: level.references,
  }));
  const given = compiler.argumentsOf(call, scope);
  const within = call.within.map(({ by }) => compiler.value(by, scope));
  const order = compiler.sortKeys(call.order, scope);
  const filter =
    call.filter === null ? undefined : compiler.condition(call.filter, scope, "FILTER");
  const window = over === null ? undefined : windowClauses(over, scope, compiler, position);
  const clauses = { isDistinct: call.isDistinct, order, filter, over: window };
  checkClauses(call, given, clauses);
  const value = withoutCollation(
    within.length > 0
      ? percentile(call, [...given, ...within], clauses, compiler)
      : resolved(call, given, clauses, compiler),
  );
  if (hasTrait(value.sql, TRAIT.set))
    throw unsupported("A set-returning function in an aggregate or window function", position);
  if (window !== undefined) {
    if (scope.place !== null || isComputedBy(scope, "window", value.sql)) {
      const message = `window functions are not allowed in ${scope.place ?? "window functions"}`;
      throw new SqlError("42P20", message, { position });
    }
    // An explicit frame can cost a pass over the partition for each row, so it is watched.
    const watched = window.frame ? sql`CASE WHEN _watch() THEN ${value.sql} END` : value.sql;
    return { ...value, sql: marked("window", watched, scope.id) };
  }
  // The innermost query whose columns it names computes it.
  const [own] = before as [(typeof before)[0]];
  const { level, uses } = before.find((one) => one.level.references > one.references) ?? own;
  level.uses.length = uses;
  level.aggregates += 1;
  checkPlace(value.sql, level, scope, position);
  return { ...value, sql: marked("aggregate", value.sql, level.id) };
}

const isComputedBy = ({ id }: Scope, kind: Sql["kind"], root: Sql): boolean =>
  someNode(root, (node) => node.kind === kind && node.value === id);

function checkPlace(aggregate: Sql, level: Scope, scope: Scope, position: number): void {
  const isNested =
    isComputedBy(level, "aggregate", aggregate) || isComputedBy(scope, "window", aggregate);
  const place = isNested ? "aggregate functions" : level.place;
  if (place !== null && place !== "HAVING")
    throw new SqlError("42803", `aggregate functions are not allowed in ${place}`, { position });
}

function checkClauses(
  { name, within, position }: FunctionCall,
  given: readonly Typed[],
  { isDistinct, order = [], filter, over }: AggregateClauses,
): void {
  if (over !== undefined && (isDistinct || order.length > 0 || within.length > 0))
    throw unsupported("DISTINCT, ORDER BY or WITHIN GROUP in a window function", position);
  if (over !== undefined && filter !== undefined && !isAggregateOnly(name))
    throw unsupported(`FILTER for ${name}`, position);
  if (within.length > 0 && (isDistinct || order.length > 0))
    throw new SqlError("42601", "cannot use DISTINCT or ORDER BY with WITHIN GROUP", { position });
  if (!isDistinct) return;
  for (const value of given) checkSortable(value, position);
  if (order.every((key) => given.some((value) => isSameSql(sortable(value), key.sql)))) return;
  const message =
    "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list";
  throw new SqlError("42P10", message, { position });
}

function resolved(
  { name, isStar, position }: FunctionCall,
  given: readonly Typed[],
  clauses: AggregateClauses,
  { castContext: context }: Compiler,
): Typed {
  const unordered = { ...clauses, order: [] };
  if (isStar && name === "count")
    return { sql: aggregateCall("count", [sql`*`], unordered), type: "int8" };
  const collected = collectingAggregate(name, given, clauses, context, position);
  if (collected !== undefined) return collected;
  const shifted = clauses.over && offsetFunction(name, given, clauses, context, position);
  if (shifted !== undefined) return shifted;
  const { kind, ...value } = resolveCall(name, given, context, position, unordered);
  if (kind === "window" && clauses.over === undefined)
    throw new SqlError("42P20", `window function ${name} requires an OVER clause`, { position });
  if (kind !== "scalar") return value;
  throw new SqlError("42809", `${name} is not an aggregate function`, { position });
}

/** `percentile_cont(0.5) WITHIN GROUP (ORDER BY x)` */
function percentile(
  { name, position, within }: FunctionCall,
  [fraction, value, ...others]: readonly Typed[],
  clauses: AggregateClauses,
  { castContext: context }: Compiler,
): Typed {
  const isKnown = name === "percentile_cont" || name === "percentile_disc";
  if (!isKnown || !fraction || !value || others.length > 0 || within.length > 1)
    throw unsupported(`${name} with WITHIN GROUP`, position);
  const isContinuous = name === "percentile_cont";
  if (isArray(fraction.type) || (isContinuous && !isNumber(value.type)))
    throw unsupported(`${name} of these types`, position);
  checkSortable(value, position);
  const input = isContinuous ? cast(value, "float8", context) : value;
  const args = [meteredInput(input.sql), cast(fraction, "float8", context).sql];
  const order = within.map((one) => ({ ...one, sql: sortable(value) }));
  const result = aggregateCall(`_${name}`, args, { ...clauses, order });
  return { sql: meteredGroup(result), type: input.type };
}
