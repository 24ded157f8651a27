/** Array constructors and subscripts. */
import { SqlError, unsupported } from "../errors.ts";
import { DIMENSIONS_MAX, tooManyDimensions } from "../types/arrays.ts";
import {
  elementOf,
  isArray,
  isNumber,
  isOid,
  isText,
  type SqlType,
  typeInfo,
} from "../types/types.ts";
import { type CastContext, cast } from "./casts.ts";
import { meteredArray } from "./metering.ts";
import { call, hasTrait, list, literal, outputName, runsOf, type Sql, sql, TRAIT } from "./tree.ts";
import type { Typed } from "./typed.ts";
import { unified } from "./unify.ts";

/** SQLite's limit for one call. */
const ARGUMENTS_MAX = 1_000;

/** `ARRAY[a, b]` */
export function arrayConstructor(
  items: readonly Typed[],
  context: CastContext,
  position: number,
): Typed {
  if (items.length === 0)
    throw new SqlError("42P18", "cannot determine type of empty array", {
      position,
      hint: "cast it, for example ARRAY[]::integer[]",
    });
  const [type, values] = unified(items, "ARRAY", context, position);
  // Concatenation removes SQLite's JSON subtype, so that each array stays a string.
  const cells = isArray(type) ? values.map((value) => sql`${value} || ''`) : values;
  const cellType = literal(isArray(type) ? "text" : type);
  const all = runsOf(cells, ARGUMENTS_MAX)
    .map((run) => sql`json_array(${list(run)})`)
    .reduce((head, run) => call("_array_cat", head, run, cellType));
  return arrayOfCells(all, type);
}

/** An array from a JSON array of values of `type`. Arrays become its further dimensions. */
function arrayOfCells(cells: Sql, type: SqlType): Typed {
  if (type === "bytea") throw unsupported("Arrays of bytea");
  if (!isArray(type)) return { sql: cells, type: `${elementOf(type)}[]` };
  return { sql: call("_array_stack", cells, literal(elementOf(type))), type };
}

/** The same for the inputs of an aggregate, among which no array may be NULL or empty. */
export const arrayOfInputs = (cells: Sql, type: SqlType): Typed =>
  arrayOfCells(isArray(type) ? call("_array_inputs", cells) : cells, type);

/** The elements of all dimensions, as `json_each` needs them. */
export const flattened = ({ sql: array, type }: Typed): Sql =>
  call("_array_elements", array, literal(elementOf(type)));

export const arrayOfQuery = (query: Sql, type: SqlType): Typed =>
  arrayOfInputs(sql`(${meteredArray(outputName(0), sql`(${query})`)})`, type);

/** `array[index]…` or `jsonb[key]…`. For a NULL container, per-row subscripts are skipped. */
export function subscript(
  array: Typed,
  indexes: readonly Typed[],
  context: CastContext,
  position: number,
): Typed {
  const element = elementAt(array, indexes, context, position);
  if (!indexes.some(canFailPerRow)) return element;
  return { ...element, sql: sql`CASE WHEN (${array.sql}) IS NOT NULL THEN ${element.sql} END` };
}

/** PostgreSQL evaluates a constant subscript during planning, so it fails for a NULL array too. */
function canFailPerRow({ sql: index, type }: Typed): boolean {
  if (index.kind === "column") return type !== "int2" && type !== "int4";
  return hasTrait(index, TRAIT.column | TRAIT.volatile);
}

/** A subscript needs an assignment cast to `integer`, which strings, booleans and JSON lack. */
function integerSubscript(index: Typed, context: CastContext, position: number): Sql {
  if (index.type === "unknown" || isNumber(index.type) || isOid(index.type))
    return cast(index, "int4", context).sql;
  const hint = "cast it to integer";
  throw new SqlError("42804", "array subscript must have type integer", { position, hint });
}

function elementAt(
  array: Typed,
  indexes: readonly Typed[],
  context: CastContext,
  position: number,
): Typed {
  if (array.type === "jsonb") {
    if (!indexes.every(({ type }) => ["unknown", "int2", "int4"].includes(type) || isText(type)))
      throw new SqlError("42804", "jsonb subscript must be an integer or text", { position });
    const path = call("json_array", ...indexes.map((index) => cast(index, "text", context).sql));
    return { sql: call("_json_path", array.sql, path, literal("jsonb")), type: "jsonb" };
  }
  if (indexes.length > DIMENSIONS_MAX) throw tooManyDimensions();
  const all = indexes.map((index) => integerSubscript(index, context, position));
  if (array.type === "int2vector" || array.type === "oidvector")
    return {
      sql: sql`(SELECT value FROM json_each(_vector_items(${array.sql})) WHERE key = ${all[0] as Sql})`,
      type: array.type === "oidvector" ? "oid" : "int2",
    };
  // The characters of a `name` count from 0.
  if (array.type === "name") {
    const at = all[0] as Sql;
    return { sql: sql`substr(${array.sql}, ${at} + 1, ${at} >= 0)`, type: "char" };
  }
  if (!isArray(array.type))
    throw new SqlError("42804", `cannot subscript type ${typeInfo(array.type).displayName}`, {
      position,
    });
  const type = elementOf(array.type);
  return { sql: call("_array_element", array.sql, literal(type), ...all), type };
}
