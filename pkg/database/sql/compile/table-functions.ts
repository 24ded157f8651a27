import { unsupported } from "../errors.ts";
import { RESERVED } from "../parser/token-cursor.ts";
import { elementOf, isArray, type SqlType } from "../types/types.ts";
import { flattened } from "./arrays.ts";
import { type CastContext, cast, decide, numberLiteral } from "./casts.ts";
import { missingFunction } from "./missing.ts";
import { commonType } from "./operators.ts";
import { call, integerOf, literal, type Sql, sql } from "./tree.ts";
import type { Column, Typed } from "./typed.ts";

/** Rows that a function gives: a table-valued function of SQLite, and how its columns are read. */
export interface Rows {
  readonly sql: Sql;
  readonly columns: readonly (Column & { readonly read: string })[];
  /** Counts the rows from 1. */
  readonly ordinality: string;
  /** A name that refers to its only column even under a table alias. */
  readonly columnName?: string;
}

type Reader = (given: readonly Typed[], context: CastContext, name: string) => Rows | undefined;

const one = (name: string, type: SqlType, rows: Sql, ordinality = "key + 1"): Rows => ({
  sql: rows,
  columns: [{ name, type, read: "value" }],
  ordinality,
});

const series: Reader = (given, context) => {
  const [from, to, step] = given;
  if (from === undefined || to === undefined || given.length > 3) return undefined;
  const type = commonType(from.type, to.type) ?? "unknown";
  if (type === "date" || type.startsWith("timestamp")) {
    if (step === undefined) return undefined;
    const moment = type === "date" ? "timestamptz" : type;
    const [a, b] = [cast(from, moment, context).sql, cast(to, moment, context).sql];
    const by = cast(step, "interval", context).sql;
    const zone =
      moment === "timestamp" ? literal("UTC") : call("_current_setting", literal("timezone"));
    return one("generate_series", moment, call("_time_series", a, b, by, zone), "place");
  }
  const whole = type === "int8" || step?.type === "int8" ? "int8" : "int4";
  if (type.startsWith("float") || step?.type.startsWith("float")) return undefined;
  if (type === "numeric" || step?.type === "numeric") {
    const args = [from, to, step ?? numberLiteral("1")].map(
      (value) => cast(value, "numeric", context).sql,
    );
    return one("generate_series", "numeric", call("_numeric_series", ...args), "place");
  }
  const [a, b] = [cast(from, whole, context).sql, cast(to, whole, context).sql];
  const by = step === undefined ? 1 : cast(step, whole, context).sql;
  return one("generate_series", whole, sql`_series(${a}, ${b}, ${by})`, "place");
};

const jsonRows =
  (name: string, type: "json" | "text", isObject: boolean): Reader =>
  ([json, ...others], context, called) => {
    if (json === undefined || others.length > 0) return undefined;
    const of = decide(json, called.startsWith("jsonb") ? "jsonb" : "json", context);
    if (of.type !== "jsonb" && of.type !== "json") return undefined;
    const rows = call(
      "_json_rows",
      of.sql,
      Number(isObject),
      Number(type === "text"),
      literal(of.type),
    );
    const value = { name: "value", type: type === "json" ? of.type : type, read: "value" } as const;
    if (!isObject) return { sql: rows, columns: [value], ordinality: "place", columnName: "value" };
    const key = { name: "key", type: "text", read: "key" } as const;
    const columns = name === "keys" ? [{ ...key, name: called }] : [key, value];
    return { sql: rows, columns, ordinality: "place" };
  };

const VECTORS: Readonly<Partial<Record<SqlType, SqlType>>> = {
  int2vector: "int2",
  oidvector: "oid",
};

const READERS: Readonly<Record<string, Reader>> = {
  generate_series: series,
  unnest: ([list, ...others]) => {
    if (list === undefined || others.length > 0) return undefined;
    const vector = VECTORS[list.type];
    if (vector !== undefined)
      return one("unnest", vector, sql`json_each(_vector_items(${list.sql}))`);
    if (!isArray(list.type)) return undefined;
    return one("unnest", elementOf(list.type), sql`json_each(${flattened(list)})`);
  },
  generate_subscripts: ([list, dimension, ...others]) => {
    if (
      list === undefined ||
      dimension === undefined ||
      integerOf(dimension.sql) !== 1n ||
      others.length > 0
    )
      return undefined;
    const isVector = VECTORS[list.type] !== undefined;
    if (!isVector && !isArray(list.type)) return undefined;
    const items = isVector ? sql`_vector_items(${list.sql})` : list.sql;
    // Vectors count from 0.
    const columns = [
      { name: "generate_subscripts", type: "int4", read: isVector ? "key" : "key + 1" } as const,
    ];
    return { sql: sql`json_each(${items})`, columns, ordinality: "key + 1" };
  },
  jsonb_array_elements: jsonRows("value", "json", false),
  json_array_elements: jsonRows("value", "json", false),
  jsonb_array_elements_text: jsonRows("value", "text", false),
  json_array_elements_text: jsonRows("value", "text", false),
  jsonb_each: jsonRows("each", "json", true),
  json_each: jsonRows("each", "json", true),
  jsonb_each_text: jsonRows("each", "text", true),
  json_each_text: jsonRows("each", "text", true),
  jsonb_object_keys: jsonRows("keys", "json", true),
  json_object_keys: jsonRows("keys", "json", true),
  // Tables have no partitions.
  pg_partition_ancestors: ([, ...others]) =>
    others.length > 0 ? undefined : one("relid", "regclass", sql`json_each('[]')`),
  // Its records have the fields `x` and `n`, and are carried in their text form.
  _pg_expandarray: ([list, ...others]) => {
    if (list === undefined || others.length > 0 || VECTORS[list.type] === undefined)
      return undefined;
    return one("_pg_expandarray", "text", sql`json_each(_expand_vector(${list.sql}))`);
  },
  // The first argument of `_expanded_field` cannot return rows, so `(_pg_expandarray(a)).n` is this.
  _pg_expandarray_n: ([list, ...others]) => {
    if (list === undefined || others.length > 0 || VECTORS[list.type] === undefined)
      return undefined;
    const columns = [{ name: "n", type: "int4", read: "key + 1" } as const];
    return { sql: sql`json_each(_expand_vector(${list.sql}))`, columns, ordinality: "key + 1" };
  },
  pg_options_to_table: ([list, ...others], context) => {
    if (list === undefined || others.length > 0) return undefined;
    const object = call("_options_object", cast(list, "text[]", context).sql);
    const columns = [
      { name: "option_name", type: "text", read: "key" },
      { name: "option_value", type: "text", read: "value" },
    ] as const;
    return { sql: call("_json_rows", object, 1, 1, literal("json")), columns, ordinality: "place" };
  },
  // Drivers ask which words they must quote.
  pg_get_keywords: (given) => {
    if (given.length > 0) return undefined;
    return one("word", "text", sql`json_each(${literal(JSON.stringify([...RESERVED]))})`);
  },
  pg_listening_channels: (given) => {
    if (given.length > 0) return undefined;
    return one("pg_listening_channels", "text", sql`json_each(_listening_channels())`);
  },
  regexp_matches: (given, context) => {
    const [text, pattern, flags = literal("")] = given.map(
      (value) => cast(value, "text", context).sql,
    );
    if (text === undefined || pattern === undefined || given.length > 3) return undefined;
    return one(
      "regexp_matches",
      "text[]",
      sql`json_each(_regexp_all(${text}, ${pattern}, ${flags}))`,
    );
  },
  regexp_split_to_table: (given, context) => {
    if (given.length < 2 || given.length > 3) return undefined;
    const args = given.map((value) => cast(value, "text", context).sql);
    const rows = call("json_each", call("_regexp_split_to_array", ...args));
    return one("regexp_split_to_table", "text", rows);
  },
  string_to_table: (given, context) => {
    const [text, separator, nullText = literal(null)] = given.map(
      (value) => cast(value, "text", context).sql,
    );
    if (text === undefined || separator === undefined || given.length > 3) return undefined;
    return one(
      "string_to_table",
      "text",
      sql`json_each(_split_text(${text}, ${separator}, ${nullText}))`,
    );
  },
};

export const givesRows = (name: string): boolean => Object.hasOwn(READERS, name);

/** @throws SqlError `42883` for arguments that it does not take */
export function rowsOf(
  name: string,
  given: readonly Typed[],
  context: CastContext,
  position: number,
): Rows {
  if (!givesRows(name)) throw unsupported(`The function ${name} in FROM`, position);
  const rows = (READERS[name] as Reader)(given, context, name);
  if (rows !== undefined) return rows;
  throw missingFunction(
    name,
    given.map(({ type }) => type),
    position,
  );
}
