import { DATABASE_OWNER_OID } from "../catalog/oids.js";
import { SqlError } from "../errors.js";
import { withoutParentheses } from "../parser/lexer.js";
import { missingParameter } from "../settings/postgres-parameters.js";
import { modifierText } from "../types/modifiers.js";
import { typeInfo, typeOfOid } from "../types/types.js";
import { POSTGRES_VERSION } from "../version.js";
import type { FunctionContext, SqlFunction } from "./function.js";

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
      return isPretty === 1n
        ? (text?.replace(
            /^CHECK (.*)$/s,
            (_, check: string) => `CHECK (${withoutParentheses(check)})`,
          ) ?? null)
        : text;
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
    /** The records of `information_schema._pg_expandarray`. */
    expand_vector: (vector: string) =>
      JSON.stringify((vector.match(/\S+/g) ?? []).map((item, at) => `(${item},${at + 1})`)),
    expanded_field: (record: string, name: string) => {
      const field = /^\((?<x>-?\d+),(?<n>\d+)\)$/.exec(record)?.groups?.[name];
      if (field !== undefined) return BigInt(field);
      throw new SqlError(
        "42809",
        `column notation .${name} applied to a value that is not composite`,
      );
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
    throw missingParameter(name);
  };
  return {
    now: () => context.now,
    random: () => context.random(),
    gen_random_uuid: () => context.uuid(),
    nextval: (name: string) => context.nextval(name),
    setval: (name: string, last: bigint, isCalled: bigint) => {
      context.setval(name, last, isCalled === 1n);
      return last;
    },
    // The functions here are strict, so a missing state is passed as an empty string.
    last_value: (id: string, data: string) => context.lastValue(id, data || null).value,
    is_called: (id: string, data: string) => context.lastValue(id, data || null).isCalled,
    listening_channels: () => JSON.stringify(context.channels),
    pg_notify: (channel: string, payload: string) => {
      context.notify(channel, payload);
      return "";
    },
    version: () => `PostgreSQL ${POSTGRES_VERSION} (nornic-replication)`,
    current_database: () => context.database,
    current_user: () => context.user,
    current_setting: setting,
    // `set_config` accepts a NULL value, but the functions here are strict: they are not called
    // with NULL arguments. The value is therefore passed wrapped in a JSON array.
    set_config: (name: string, boxed: string, isLocal: bigint) => {
      const [value] = JSON.parse(boxed) as [string | null];
      return context.setConfig(name, value, isLocal === 1n);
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
    pg_get_userbyid: (oid: bigint) =>
      Number(oid) === DATABASE_OWNER_OID ? "pg_database_owner" : context.user,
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
