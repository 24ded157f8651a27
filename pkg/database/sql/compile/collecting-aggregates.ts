/** Aggregates that collect their inputs into a string, an array or a JSON value. */
import { unsupported } from "../errors.ts";
import { isArray, isText } from "../types/types.ts";
import { arrayOfInputs } from "./arrays.ts";
import { asText, type CastContext, decide } from "./casts.ts";
import { type AggregateClauses, aggregateCall } from "./clauses.ts";
import { jsonItem, jsonKey } from "./json-constructors.ts";
import { meteredDistinct, meteredGroup, meteredInput, meteredWindow } from "./metering.ts";
import { isPadded, sortable } from "./operators.ts";
import { call, collated, literal, type Sql, sql } from "./tree.ts";
import type { Typed } from "./typed.ts";

export const COLLECTING: ReadonlySet<string> = new Set([
  "string_agg",
  "array_agg",
  "json_agg",
  "jsonb_agg",
  "json_object_agg",
  "jsonb_object_agg",
]);

/** A separator that is covered by the memory estimate for its value. */
const isShortLiteral = ({ kind, value }: Sql): boolean =>
  kind === "literal" && typeof value === "string" && value.length <= 8;

/** @returns undefined if no such aggregate takes these arguments */
export function collectingAggregate(
  name: string,
  [first, second]: readonly Typed[],
  clauses: AggregateClauses,
  context: CastContext,
  position: number,
): Typed | undefined {
  if (first === undefined || !COLLECTING.has(name)) return undefined;
  const { isDistinct, filter, over, order = [] } = clauses;
  const value = name === "string_agg" ? asText(first, context) : decide(first, "text", context);
  const sorted =
    isDistinct && order.length === 0
      ? { ...clauses, order: [{ sql: sortable(value), isDescending: false, nulls: null }] }
      : clauses;
  const input = (one: Typed): Typed => (isDistinct ? one : { ...one, sql: meteredInput(one.sql) });
  const collect = (aggregate: string, ...inputs: readonly Sql[]): Sql => {
    const result = aggregateCall(aggregate, inputs, sorted);
    if (over !== undefined) return meteredWindow(result);
    return isDistinct ? meteredDistinct(result, value.sql, filter) : meteredGroup(result);
  };
  if (name === "string_agg") {
    if (second === undefined || !isText(value.type)) return undefined;
    const separator = asText(second, context).sql;
    if (!isDistinct) {
      const between = isShortLiteral(separator) ? separator : meteredInput(separator);
      const joined = collect("group_concat", input(value).sql, between);
      // As a window function, SQLite's returns U+0000 for the empty string. `substr` stops there.
      return { sql: over === undefined ? joined : call("substr", joined, 1), type: "text" };
    }
    const array = collect("json_group_array", value.sql);
    const strings = sql`nullif(nullif(${array}, '[]'), '[null]')`;
    return {
      sql: sql`_items_text(${strings}, 'text[]', coalesce(${separator}, ''))`,
      type: "text",
    };
  }
  const cells = (): Sql =>
    collect("json_group_array", isDistinct ? canonical(value) : input(value).sql);
  if (name === "array_agg") return arrayOfInputs(sql`nullif(${cells()}, '[]')`, value.type);
  const type = name.startsWith("jsonb") ? "jsonb" : "json";
  if (name.endsWith("_object_agg")) {
    if (second === undefined) return undefined;
    if (isDistinct) throw unsupported(`${name} with DISTINCT`, position);
    const key = jsonKey(value, type === "json" ? "22004" : "22023");
    const member = sql`${key} || ' : ' || ${jsonItem(decide(second, "text", context))}`;
    const members = collect("group_concat", meteredInput(member), literal(", "));
    return { sql: sql`('{ ' || ${members} || ' }')`, type };
  }
  const separator = literal(isArray(value.type) || value.isRow ? ", \n " : ", ");
  if (!isDistinct) {
    const items = collect("group_concat", meteredInput(jsonItem(value)), separator);
    return { sql: sql`('[' || ${items} || ']')`, type };
  }
  if (value.type === "bytea") throw unsupported(`${name} of distinct bytea values`, position);
  return { sql: call("_json_of_cells", cells(), literal(value.type), separator), type };
}

/** The value in a form in which DISTINCT finds equal ones. */
function canonical(value: Typed): Sql {
  if (isPadded(value.type)) return collated(value.sql, "RTRIM");
  if (value.type === "jsonb") return call("_cast_text", value.sql, literal("jsonb"));
  // Concatenation removes SQLite's JSON subtype, so that an array stays a string.
  return isArray(value.type) ? sql`${value.sql} || ''` : value.sql;
}
