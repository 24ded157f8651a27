import { COLLATION_OIDS, DATABASE_OWNER_OID, USER_OID } from "../catalog/oids.ts";
import { SqlError, unsupported } from "../errors.ts";
import { withoutParentheses } from "../parser/lexer.ts";
import { missingParameter } from "../settings/postgres-parameters.ts";
import { elementsOf, unpackItems } from "../types/arrays.ts";
import { encodingNamed } from "../types/encodings.ts";
import { modifierText } from "../types/modifiers.ts";
import { pseudoTypeOfOid } from "../types/pseudo-types.ts";
import { typeInfo, typeOfOid } from "../types/types.ts";
import { POSTGRES_VERSION } from "../version.ts";
import type { FunctionContext, SqlFunction } from "./function.ts";
import { privilegeFunctions } from "./privileges.ts";
import { describeFunction } from "./signatures.ts";
import { sizeFunctions } from "./sizes.ts";

/** PostgreSQL's encodings, in the order of their numbers. */
const ENCODING_NAMES = `SQL_ASCII EUC_JP EUC_CN EUC_KR EUC_TW EUC_JIS_2004 UTF8 MULE_INTERNAL LATIN1
  LATIN2 LATIN3 LATIN4 LATIN5 LATIN6 LATIN7 LATIN8 LATIN9 LATIN10 WIN1256 WIN1258 WIN866 WIN874 KOI8R
  WIN1251 WIN1252 ISO_8859_5 ISO_8859_6 ISO_8859_7 ISO_8859_8 WIN1250 WIN1253 WIN1254 WIN1255 WIN1257
  KOI8U SJIS BIG5 GBK UHC GB18030 JOHAB SHIFT_JIS_2004`.split(/\s+/);

/** Built-in objects are in `pg_catalog`, so those that exist are visible. */
const BUILT_IN_LOOKUPS: Readonly<Record<string, SqlFunction>> = {
  pg_type_is_visible: (oid: bigint) =>
    (oid !== 0n && (typeOfOid(Number(oid)) ?? pseudoTypeOfOid(Number(oid))) !== undefined) || null,
  pg_function_is_visible: (oid: bigint) => describeFunction(Number(oid)) !== undefined || null,
  pg_collation_is_visible: (oid: bigint) =>
    Object.values<number>(COLLATION_OIDS).includes(Number(oid)) || null,
  pg_get_function_result: (oid: bigint) => describeFunction(Number(oid))?.result,
  pg_get_function_arguments: (oid: bigint) => describeFunction(Number(oid))?.arguments,
  pg_get_functiondef: (oid: bigint) => {
    if (describeFunction(Number(oid)) === undefined) return null;
    throw unsupported("The definition of a built-in function");
  },
  pg_encoding_to_char: (number: bigint) => ENCODING_NAMES[Number(number)] ?? "",
  pg_char_to_encoding: (name: string) => {
    const plain = (text: string) => text.toUpperCase().replace(/[^A-Z0-9]/g, "");
    const wanted = plain(encodingNamed(name)?.name ?? name);
    return BigInt(ENCODING_NAMES.findIndex((known) => plain(known) === wanted));
  },
};

/** The catalog information functions, such as `pg_get_viewdef`. */
function catalogFunctions(context: FunctionContext): Readonly<Record<string, SqlFunction>> {
  return {
    pg_get_viewdef: (oid: bigint) => context.viewDefinition(Number(oid)) ?? null,
    // A view's rule has the OID of the view.
    pg_get_ruledef: (oid: bigint) => {
      if (context.describe(Number(oid))?.kind !== "view") return null;
      const view = context.nameOf("regclass", Number(oid));
      const query = context.viewDefinition(Number(oid));
      return `CREATE RULE "_RETURN" AS\n    ON SELECT TO ${view} DO INSTEAD ${query}`;
    },
    pg_relation_is_publishable: (oid: bigint) => {
      const kind = context.describe(Number(oid))?.kind;
      return kind && kind === "table";
    },
    /** For `pg_options_to_table`: `name=value` items as a JSON object, which may repeat a key. */
    options_object: (list: string) => {
      const members = elementsOf(unpackItems(list, "text")).map((item) => {
        if (item === null) throw new SqlError("22004", "an option must not be null");
        const [, name, value = null] = /^([^=]*)(?:=(.*))?$/s.exec(item as string) ?? [];
        return `${JSON.stringify(name)}:${JSON.stringify(value)}`;
      });
      return `{${members.join()}}`;
    },
    part_text: (oid: bigint, column: bigint) =>
      context.objectDefinition(Number(oid), Number(column)) ?? null,
    comment: (oid: bigint, column: bigint, catalog?: string) =>
      context.comment(Number(oid), Number(column), catalog) ?? null,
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
      context.describe(Number(oid))
        ? !context
            .nameOf("regclass", Number(oid))
            .replace(/"[^"]*"/g, "")
            .includes(".")
        : null,
    format_type: (oid: bigint, modifier: bigint) => {
      if (oid === 0n) return "-";
      const type = typeOfOid(Number(oid));
      if (type === undefined || type === "unknown")
        return pseudoTypeOfOid(Number(oid))?.displayName ?? "???";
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
    pg_get_userbyid: (oid: bigint) => {
      if (Number(oid) === DATABASE_OWNER_OID) return "pg_database_owner";
      return Number(oid) === USER_OID ? context.user : `unknown (OID=${oid})`;
    },
    inet_client_addr: () => context.socket?.remoteAddress,
    inet_client_port: () => context.socket && BigInt(context.socket.remotePort),
    inet_server_addr: () => context.socket?.localAddress,
    inet_server_port: () => context.socket && BigInt(context.socket.localPort),
    ...BUILT_IN_LOOKUPS,
    ...privilegeFunctions(context),
    ...sizeFunctions(context),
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
