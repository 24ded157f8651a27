import { SqlError } from "../errors.js";
import type { Cell } from "../types/arrays.js";
import { unpackItems } from "../types/arrays.js";
import { jsonbText } from "../types/json.js";
import { modifierText } from "../types/modifiers.js";
import { fromText, toText } from "../types/text.js";
import { elementOf, type SqlType, typeInfo, typeOfOid } from "../types/types.js";
import { POSTGRES_VERSION } from "../version.js";
import type { FunctionContext, SqlFunction } from "./function.js";

type Json = null | boolean | number | string | Json[] | { [key: string]: Json };

function jsonText(value: Json | undefined): string | null {
  if (value === undefined || value === null) return null;
  return typeof value === "string" ? value : jsonbText(value);
}

function jsonMember(json: string, key: string | bigint): Json | undefined {
  const value = JSON.parse(json) as Json;
  if (Array.isArray(value)) return typeof key === "bigint" ? value.at(Number(key)) : undefined;
  if (value === null || typeof value !== "object" || typeof key === "bigint") return undefined;
  return Object.hasOwn(value, key) ? value[key] : undefined;
}

function jsonPath(json: string, path: string): Json | undefined {
  let value: Json | undefined = JSON.parse(json) as Json;
  for (const key of JSON.parse(path) as readonly string[]) {
    const isIndex: boolean = Array.isArray(value) && /^-?\d+$/.test(key);
    value = value && jsonMember(JSON.stringify(value), isIndex ? BigInt(key) : key);
    if (value === undefined) return undefined;
  }
  return value;
}

const toJson = (value: Json | undefined) => (value === undefined ? null : JSON.stringify(value));

function jsonContains(outer: Json, inner: Json): boolean {
  if (Array.isArray(outer)) {
    const wanted = Array.isArray(inner) ? inner : [inner];
    return wanted.every((item) => outer.some((one) => jsonContains(one, item)));
  }
  if (outer === null || inner === null || typeof outer !== "object" || typeof inner !== "object")
    return outer === inner;
  if (Array.isArray(inner)) return false;
  return Object.entries(inner).every(
    ([key, item]) => Object.hasOwn(outer, key) && jsonContains(outer[key] as Json, item),
  );
}

const parse = (json: string) => JSON.parse(json) as Json;

const JSON_FUNCTIONS: Readonly<Record<string, SqlFunction>> = {
  json_member: (json: string, key: string | bigint) => toJson(jsonMember(json, key)),
  json_member_text: (json: string, key: string | bigint) => jsonText(jsonMember(json, key)),
  json_path: (json: string, path: string) => toJson(jsonPath(json, path)),
  json_path_text: (json: string, path: string) => jsonText(jsonPath(json, path)),
  json_contains: (outer: string, inner: string) => jsonContains(parse(outer), parse(inner)),
  json_has_key: (json: string, key: string) => {
    const value = parse(json);
    if (Array.isArray(value)) return value.includes(key);
    return value !== null && typeof value === "object" && Object.hasOwn(value, key);
  },
  jsonb_typeof: (json: string) => {
    const value = parse(json);
    if (value === null) return "null";
    return Array.isArray(value) ? "array" : typeof value;
  },
  jsonb_array_length: (json: string) => {
    const value = parse(json);
    if (Array.isArray(value)) return BigInt(value.length);
    throw new SqlError("22023", "cannot get array length of a non-array");
  },
  array_length: (json: string, dimension: bigint) => {
    const items = parse(json) as Json[];
    return dimension === 1n && items.length > 0 ? BigInt(items.length) : null;
  },
  vector_items: (text: string) => `[${text.trim().split(/\s+/).filter(Boolean).join(",")}]`,
  array_contains: (outer: string, inner: string) => {
    const known = new Set((parse(outer) as Json[]).map((item) => JSON.stringify(item)));
    return (parse(inner) as Json[]).every(
      (item) => item !== null && known.has(JSON.stringify(item)),
    );
  },
  arrays_overlap: (a: string, b: string) => {
    const known = new Set((parse(a) as Json[]).map((item) => JSON.stringify(item)));
    return (parse(b) as Json[]).some((item) => item !== null && known.has(JSON.stringify(item)));
  },
};

/** Implements `pg_size_pretty`. */
function sizeText(bytes: bigint): string {
  const units = ["bytes", "kB", "MB", "GB", "TB"];
  let size = Number(bytes);
  let unit = 0;
  while (size >= 10_240 && unit < units.length - 1) {
    size = Math.round(size / 1024);
    unit += 1;
  }
  return `${size} ${units[unit]}`;
}

/** The catalog information functions, such as `pg_get_viewdef`. */
function catalogFunctions(context: FunctionContext): Readonly<Record<string, SqlFunction>> {
  return {
    pg_get_viewdef: (oid: bigint) => context.viewDefinition(Number(oid)) ?? null,
    part_text: (oid: bigint, column: bigint) =>
      context.objectDefinition(Number(oid), Number(column)) ?? null,
    comment: (oid: bigint, column: bigint) => context.comment(Number(oid), Number(column)) ?? null,
    /** `pg_get_constraintdef`; the pretty form omits the outer parentheses of a CHECK. */
    constraint_text: (oid: bigint, isPretty: bigint) => {
      const text = context.objectDefinition(Number(oid)) ?? null;
      return isPretty === 1n ? (text?.replace(/^CHECK \((.*)\)$/s, "CHECK $1") ?? null) : text;
    },
    pg_get_serial_sequence: (table: string, column: string) =>
      context.sequenceOfColumn(table, column) ?? null,
    pg_table_is_visible: (oid: bigint) =>
      !context
        .nameOf("regclass", Number(oid))
        .replace(/"[^"]*"/g, "")
        .includes("."),
    format_type: (oid: bigint, modifier: bigint) => {
      const type = typeOfOid(Number(oid));
      if (type === undefined || type === "unknown") return "???";
      const [name = "", ...more] = typeInfo(type).displayName.split(/(?= with)/);
      return name + modifierText(type, Number(modifier)) + more.join("");
    },
    to_regclass: (name: string) => oidOrNull(() => context.oidOf("regclass", name)),
    to_regtype: (name: string) => oidOrNull(() => context.oidOf("regtype", name)),
  };
}

export function systemFunctions(context: FunctionContext): Readonly<Record<string, SqlFunction>> {
  const setting = (name: string, isMissingOk = 0n) => {
    const value = context.settings.get(name.toLowerCase());
    if (value !== undefined) return value;
    if (isMissingOk === 1n) return null;
    throw new SqlError("42704", `unrecognized configuration parameter "${name}"`);
  };
  return {
    ...JSON_FUNCTIONS,
    now: () => context.now,
    random: () => context.random(),
    gen_random_uuid: () => context.uuid(),
    nextval: (name: string) => context.nextval(name),
    setval: (name: string, last: bigint, isCalled: bigint) => {
      if (last < 1n)
        throw new SqlError(
          "22003",
          `setval: value ${last} is out of bounds for sequence "${name}"`,
        );
      context.setval(name, isCalled === 1n ? last + 1n : last);
      return last;
    },
    listening_channels: () => JSON.stringify(context.channels),
    pg_notify: (channel: string, payload: string) => {
      context.notify(channel, payload);
      return "";
    },
    from_text: (text: string, type: string) => fromText(text, type as SqlType, context),
    cast_text: (cell: Exclude<Cell, null>, type: string) =>
      type === "bool"
        ? Number(cell) === 0
          ? "false"
          : "true"
        : toText(cell, type as SqlType, context),
    from_json: (json: string, type: string) => {
      const text = jsonText(parse(json));
      return text === null ? null : fromText(text, type as SqlType, context);
    },
    items_text: (json: string, type: string, separator: string) =>
      unpackItems(json, elementOf(type as SqlType))
        .filter((item) => item !== null)
        .map((item) => toText(item as string, elementOf(type as SqlType), context))
        .join(separator),
    version: () => `PostgreSQL ${POSTGRES_VERSION} (nornic-replication)`,
    current_database: () => context.database,
    current_user: () => context.user,
    current_setting: setting,
    // `set_config` accepts a NULL value, but the functions here are strict: they are not called
    // with NULL arguments. The value is therefore passed wrapped in a JSON array.
    set_config: (name: string, boxed: string, isLocal: bigint) => {
      const [value] = JSON.parse(boxed) as [string | null];
      context.setConfig(name, value, isLocal === 1n);
      return value ?? "";
    },
    current_schema: () => context.searchPath[0] ?? null,
    current_schemas: (withImplicit: bigint) => {
      const { searchPath } = context;
      const isAdded = withImplicit === 1n && !searchPath.includes("pg_catalog");
      return JSON.stringify(isAdded ? ["pg_catalog", ...searchPath] : searchPath);
    },
    pg_client_encoding: () => context.encoding.name,
    pg_backend_pid: () => BigInt(context.processId),
    pg_is_in_recovery: () => context.isReplica,
    pg_postmaster_start_time: () => context.startedMicros,
    pg_get_userbyid: () => context.user,
    pg_size_pretty: sizeText,
    ...catalogFunctions(context),
  };
}

function oidOrNull(find: () => number): bigint | null {
  try {
    return BigInt(find());
  } catch (error) {
    if (error instanceof SqlError) return null;
    throw error;
  }
}
