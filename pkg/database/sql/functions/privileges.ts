/** Privilege inquiry. A role applies to all objects: `read` may read them, and `write` owns them. */
import { DATABASE_OID, DATABASE_OWNER_OID, USER_OID } from "../catalog/oids.ts";
import { isNamed, SYSTEM_COLUMNS } from "../compile/scope.ts";
import { SqlError, unsupported } from "../errors.ts";
import type { FunctionContext, RelationInfo, SqlFunction } from "./function.ts";

/** An object's name or OID. */
type Reference = string | bigint;

/** The privileges on each kind of object: those of the role `read`, and the others. */
const PRIVILEGES = {
  table: [["select"], ["insert", "update", "delete", "truncate", "references", "trigger"]],
  column: [["select"], ["insert", "update", "references"]],
  schema: [["usage"], ["create"]],
  database: [["connect"], ["create", "temp", "temporary"]],
  role: [["member", "usage"], []],
} satisfies Record<string, [string[], string[]]>;

/** PostgreSQL's predefined roles, and which of ours have their permissions. */
const PREDEFINED_ROLES: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    "database_owner read_all_data read_all_settings": ["read", "write", "admin"],
    write_all_data: ["write", "admin"],
    "monitor read_all_stats stat_scan_tables signal_backend checkpoint": ["admin"],
    "read_server_files write_server_files execute_server_program": [],
  }).flatMap(([names, roles]) => names.split(" ").map((name) => [`pg_${name}`, roles] as const)),
);

/** Each function also takes a role first, which must be the current user. */
export const PRIVILEGE_SIGNATURES: string = [
  ...["table", "any_column", "schema", "database"].flatMap((kind) => [
    [`has_${kind}_privilege`, "text"],
    [`has_${kind}_privilege`, "oid"],
  ]),
  ...["text, text", "text, int2", "oid, text", "oid, int2"].map((types) => [
    "has_column_privilege",
    types,
  ]),
  ["pg_has_role", "name"],
  ["pg_has_role", "oid"],
]
  .flatMap(([name, types = ""]) => {
    const count = types.split(", ").length + 1;
    const given = (length: number) => Array.from({ length }, (_, at) => `$${at + 1}`).join(", ");
    return [
      `${name}(${types}, text) bool = _${name}(${USER_OID}, ${given(count)})\n`,
      `${name}(name, ${types}, text) bool\n`,
      `${name}(oid, ${types}, text) bool\n`,
    ];
  })
  .join("");

export function privilegeFunctions(context: FunctionContext): Record<string, SqlFunction> {
  const isUser = (role: Reference) => role === context.user || role === BigInt(USER_OID);
  /** @returns whether the user holds any privilege of the list */
  const holds = (role: Reference, kind: keyof typeof PRIVILEGES, list: string): boolean => {
    if (!isUser(role)) throw unsupported("The privileges of another role");
    const [reading, writing]: readonly string[][] = PRIVILEGES[kind];
    const held = list.split(",").map((given) => {
      const text = given.trim().toLowerCase();
      const name = text.replace(/ with (?:grant|admin) option$/, "");
      if (!reading?.includes(name) && !writing?.includes(name))
        throw new SqlError("22023", `unrecognized privilege type: "${given.trim()}"`);
      return context.role !== "read" || reading?.includes(text) === true;
    });
    return held.includes(true);
  };
  // As in PostgreSQL, an unknown name is an error, and an unknown OID gives NULL.
  const describe = (table: Reference) =>
    context.describe(typeof table === "bigint" ? Number(table) : table);
  const isTable = (table: Reference) => describe(table) !== undefined;
  const isSchema = (schema: Reference) =>
    typeof schema === "bigint"
      ? schema !== 0n && context.nameOf("regnamespace", Number(schema)) !== String(schema)
      : context.oidOf("regnamespace", `"${schema.replaceAll('"', '""')}"`) > 0;
  const inquiry =
    (kind: keyof typeof PRIVILEGES, exists: (object: Reference) => boolean) =>
    (role: Reference, object: Reference, list: string) => {
      const isFound = exists(object);
      const isHeld = holds(role, kind, list);
      return isFound ? isHeld : null;
    };
  return {
    has_table_privilege: inquiry("table", isTable),
    has_any_column_privilege: inquiry("column", isTable),
    has_schema_privilege: inquiry("schema", isSchema),
    has_database_privilege: inquiry("database", (database) => {
      // A connection may give the one database any name.
      return typeof database === "string" || database === BigInt(DATABASE_OID);
    }),
    has_column_privilege: (role: Reference, table: Reference, column: Reference, list: string) =>
      inquiry("column", () => hasColumn(describe(table), column))(role, table, list),
    pg_has_role: (role: Reference, group: Reference, list: string) => {
      const isHeld = holds(role, "role", list);
      if (isUser(group) || group === BigInt(DATABASE_OWNER_OID)) return isHeld;
      if (typeof group === "bigint") return false;
      const members = PREDEFINED_ROLES.get(group);
      if (members !== undefined) return isHeld && members.includes(context.role);
      throw new SqlError("42704", `role "${group}" does not exist`);
    },
  };
}

/** @throws SqlError `42703` for an unknown name */
function hasColumn(relation: RelationInfo | undefined, column: Reference): boolean {
  if (relation === undefined) return false;
  const { kind, columns } = relation;
  if (typeof column === "bigint") {
    if (column < 0n) return kind === "table" && -column <= SYSTEM_COLUMNS.size;
    const numbered = columns[Number(column) - 1];
    return numbered !== undefined && isNamed(numbered);
  }
  if (kind === "table" && SYSTEM_COLUMNS.has(column)) return true;
  if (columns.some(({ name }) => name === column)) return true;
  throw new SqlError("42703", `column "${column}" does not exist`);
}
