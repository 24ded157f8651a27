/** Functions that build JSON from values of any type, with the spacing of PostgreSQL's. */
import { SqlError } from "../errors.ts";
import type { SqlType } from "../types/types.ts";
import { cast, decide, type SpecialForm } from "./casts.ts";
import type { Table } from "./scope.ts";
import { call, literal, type Sql, sql } from "./tree.ts";
import type { Typed } from "./typed.ts";
import { ifPresent } from "./whole-rows.ts";

/** A value as JSON text, in which NULL is `null`. */
export const jsonItem = ({ sql: value, type }: Typed): Sql =>
  sql`coalesce(_to_json(${value}, ${literal(type)}), 'null')`;

/** @param nullState - the SQLSTATE for a NULL key, which differs between PostgreSQL's functions */
export const jsonKey = ({ sql: value, type }: Typed, nullState: string): Sql =>
  call("_json_key", value, literal(type), literal(nullState));

/** Fewer arguments than SQLite allows in one call. */
const CONCAT_ARGUMENTS_MAX = 500;

function concatenated(parts: readonly Sql[]): Sql {
  if (parts.length <= CONCAT_ARGUMENTS_MAX) return call("concat", ...parts);
  const [head, rest] = [parts.slice(0, CONCAT_ARGUMENTS_MAX), parts.slice(CONCAT_ARGUMENTS_MAX)];
  return call("concat", concatenated(head), concatenated(rest));
}

/** A whole row as an object. */
export function rowAsJson({ fields, markers }: Pick<Table, "fields" | "markers">): Typed {
  const members = fields.flatMap((field, at) => [
    literal(`${at === 0 ? "" : ","}${JSON.stringify(field.name)}:`),
    jsonItem(field),
  ]);
  const object = concatenated([literal("{"), ...members, literal("}")]);
  return { sql: ifPresent(markers, object), type: "json", isRow: true };
}

const builtObject =
  (type: SqlType): SpecialForm =>
  ({ given, context, position }) => {
    if (given.length % 2 !== 0)
      throw new SqlError("22023", "argument list must have even number of elements", { position });
    const parts = given.flatMap((one, at) => {
      const value = decide(one, "text", context);
      if (at % 2 === 1) return [literal(" : "), jsonItem(value)];
      const key = jsonKey(value, type === "json" ? "22004" : "22023");
      return at === 0 ? [key] : [literal(", "), key];
    });
    return { sql: concatenated([literal("{"), ...parts, literal("}")]), type };
  };

const builtArray =
  (type: SqlType): SpecialForm =>
  ({ given, context }) => {
    const items = given.flatMap((one) => [literal(", "), jsonItem(decide(one, "text", context))]);
    return { sql: concatenated([literal("["), ...items.slice(1), literal("]")]), type };
  };

const jsonPath =
  (from: SqlType, isText: boolean): SpecialForm =>
  ({ given: [json, ...path], context, position }) => {
    if (json === undefined) throw new SqlError("42883", "JSON is missing", { position });
    const keys = call("json_array", ...path.map((key) => cast(key, "text", context).sql));
    const args = [cast(json, from, context).sql, keys, literal(from)];
    return {
      sql: call(isText ? "_json_path_text" : "_json_path", ...args),
      type: isText ? "text" : from,
    };
  };

const toJson =
  (type: SqlType): SpecialForm =>
  ({ given, context, position }) => {
    const [first] = given;
    if (first === undefined || given.length > 1)
      throw new SqlError("42883", "to_json takes one argument", { position });
    const value = decide(first, "text", context);
    return { sql: call("_to_json", value.sql, literal(value.type)), type };
  };

export const JSON_FORMS: Readonly<Record<string, SpecialForm>> = {
  row_to_json: ({ given: [row], position }) => {
    if (row?.type === "json") return { sql: row.sql, type: row.type };
    throw new SqlError("42883", "row_to_json takes a row", { position });
  },
  json_extract_path: jsonPath("json", false),
  jsonb_extract_path: jsonPath("jsonb", false),
  json_extract_path_text: jsonPath("json", true),
  jsonb_extract_path_text: jsonPath("jsonb", true),
  json_build_array: builtArray("json"),
  jsonb_build_array: builtArray("jsonb"),
  json_build_object: builtObject("json"),
  jsonb_build_object: builtObject("jsonb"),
  to_json: toJson("json"),
  to_jsonb: toJson("jsonb"),
};
