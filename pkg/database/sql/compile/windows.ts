/** Window definitions, and the window functions whose arguments SQLite treats differently. */
import { SqlError, unsupported } from "../errors.ts";
import type { Frame, FrameBound, Name, Window } from "../parser/ast.ts";
import { numericSign, numericUnits } from "../types/numeric.ts";
import { isInteger, type SqlType, typeInfo } from "../types/types.ts";
import { type CastContext, cast } from "./casts.ts";
import { type AggregateClauses, aggregateCall, type WindowClauses } from "./clauses.ts";
import { distance } from "./coercion.ts";
import { checkSortable, sortable } from "./operators.ts";
import { type Compiler, Scope } from "./scope.ts";
import { call, hasTrait, integerOf, literal, type Sql, sql, TRAIT, verbatim } from "./tree.ts";
import type { Typed } from "./typed.ts";
import { unified } from "./unify.ts";

const invalid = (message: string, position: number) => new SqlError("42P20", message, { position });

/** @param windows - those that the definition can name */
function resolved(over: Window | Name, windows: Scope["windows"], position: number): Window {
  const name = "text" in over ? over : over.base;
  if (name === null) return over as Window;
  const at = windows.findIndex((one) => one.name.text === name.text);
  const found = windows[at];
  if (found === undefined)
    throw new SqlError("42704", `window "${name.text}" does not exist`, { position });
  if (windows.findLastIndex((one) => one.name.text === name.text) !== at)
    throw invalid(`window "${name.text}" is already defined`, position);
  const base = resolved(found.window, windows.slice(0, at), position);
  if ("text" in over) return base;
  if (over.partition.length > 0 || base.frame !== null || over.order.length * base.order.length > 0)
    throw invalid(`cannot override a clause of window "${name.text}"`, position);
  return { ...base, order: [...base.order, ...over.order], frame: over.frame };
}

export function windowClauses(
  over: Window | Name,
  scope: Scope,
  compiler: Compiler,
  position: number,
): WindowClauses {
  const window = resolved(over, scope.windows, position);
  const keyOf = (by: Window["partition"][number]): Typed => {
    const value = compiler.value(by, scope);
    checkSortable(value, by.position);
    return value;
  };
  const partition = window.partition.map(keyOf).map(sortable);
  const keys = window.order.map(({ by }) => keyOf(by));
  const { mode, start, end } = window.frame ?? {};
  const hasRangeOffset = mode === "range" && (start?.offset ?? end?.offset ?? null) !== null;
  const sortKey = (key: Typed): Sql =>
    hasRangeOffset && key.type === "numeric"
      ? call("_numeric_units", key.sql, unitScale(key))
      : sortable(key);
  return {
    partition,
    order: window.order.map((one, at) => ({ ...one, sql: sortKey(keys[at] as Typed) })),
    frame: window.frame === null ? undefined : frameSql(window.frame, keys, compiler),
  };
}

function frameSql(frame: Frame, keys: readonly Typed[], compiler: Compiler): Sql {
  const { mode, start, end, exclusion, position } = frame;
  if (mode === "groups" && keys.length === 0)
    throw invalid("GROUPS mode requires an ORDER BY clause", position);
  const bound = ({ direction, offset }: FrameBound): Sql => {
    if (direction === "current row") return verbatim(direction);
    if (offset === null) return sql`UNBOUNDED ${verbatim(direction)}`;
    const scope = new Scope(undefined);
    const given = scope.within("window frames", () => compiler.compile(offset, scope));
    const type = mode === "range" ? rangeType(keys, given, position) : "int8";
    const amount = cast(given, type, compiler.castContext).sql;
    if (type === "numeric") {
      if (amount.kind !== "literal" || typeof amount.value !== "string")
        throw unsupported("A RANGE offset for numeric that is not a constant", offset.position);
      if (numericSign(amount.value) < 0)
        throw new SqlError("22013", "invalid preceding or following size in window function");
      return sql`${literal(numericUnits(amount.value, unitScale(keys[0] as Typed), true))} ${verbatim(direction)}`;
    }
    if (amount.kind !== "literal" && amount.kind !== "verbatim")
      throw unsupported("A frame offset that is not a constant or a parameter", offset.position);
    if (amount.kind === "literal" && !Number.isFinite(Number(amount.value)))
      throw unsupported("A frame offset that is not finite", offset.position);
    return sql`${amount} ${verbatim(direction)}`;
  };
  return sql`${verbatim(mode)} BETWEEN ${bound(start)} AND ${bound(end)} EXCLUDE ${verbatim(exclusion)}`;
}

/** The decimal places of a `numeric` key that declares none. */
const UNDECLARED_SCALE = 6;

/** A RANGE frame compares a `numeric` key as an integer with this many implied decimal places. */
const unitScale = ({ modifiers = [] }: Typed): number =>
  modifiers.length === 0 ? UNDECLARED_SCALE : (modifiers[1] ?? 0);

/** The type of a RANGE offset. SQLite can add it only to a key that is one of its own numbers. */
function rangeType([key, ...others]: readonly Typed[], offset: Typed, position: number): SqlType {
  if (key === undefined || others.length > 0)
    throw invalid("RANGE with an offset requires exactly one ORDER BY column", position);
  if (key.type === "numeric" && distance(offset.type, "numeric") !== undefined) return "numeric";
  // Version 0.2.0 accepted a number of days, or of microseconds.
  if (/^(date|time)/.test(key.type) && isInteger(offset.type)) return "int8";
  const type = isInteger(key.type) ? "int8" : "float8";
  const isNumber = isInteger(key.type) || key.type.startsWith("float");
  if (isNumber && distance(offset.type, type) !== undefined) return type;
  throw unsupported(`This RANGE offset for the type ${typeInfo(key.type).displayName}`, position);
}

const isInt4 = ({ type }: Typed) => distance(type, "int4") !== undefined;

/** @returns undefined for any other function, and for arguments that these do not take */
export function offsetFunction(
  name: string,
  given: readonly Typed[],
  clauses: AggregateClauses,
  context: CastContext,
  position: number,
): Typed | undefined {
  const count = given[name === "ntile" ? 0 : 1];
  if (count === undefined || !isInt4(count)) return undefined;
  const n = () => cast(count, "int4", context).sql;
  const values = (all: readonly Typed[]) => unified(all, name, context, position);
  if (name === "ntile" && given.length === 1) {
    if (hasTrait(count.sql, TRAIT.column)) throw unsupported("ntile of a column", position);
    const bucket = aggregateCall(name, [sql`coalesce(${n()}, 1)`], clauses);
    return { sql: sql`iif(${n()} IS NULL, NULL, ${bucket})`, type: "int4" };
  }
  if (name === "nth_value" && given.length === 2) {
    const [type, args] = values(given.slice(0, 1));
    const value = aggregateCall(name, [...args, sql`coalesce(${n()}, 1)`], clauses);
    return { sql: sql`iif(${n()} IS NULL, NULL, ${value})`, type };
  }
  if ((name !== "lag" && name !== "lead") || given.length > 3) return undefined;
  const [type, [value, ...fallback]] = values(given.filter((_, at) => at !== 1));
  const shifted = (direction: string, by: Sql) =>
    aggregateCall(direction, [value as Sql, by, ...fallback], clauses);
  if ((integerOf(n()) ?? -1n) >= 0n) return { sql: shifted(name, n()), type };
  // SQLite does not look in the other direction for a negative offset.
  const reversed = shifted(name === "lag" ? "lead" : "lag", sql`- ${n()}`);
  const either = sql`CASE WHEN ${n()} >= 0 THEN ${shifted(name, n())} WHEN ${n()} < 0 THEN ${reversed} END`;
  return { sql: either, type };
}
