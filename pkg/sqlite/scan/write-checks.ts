/** Finds the writes that would behave differently than in the program that created a file. */

import { sqliteCodeOf, toRejection } from "../errors.ts";
import { type ColumnInfo, describeObject, storedTables } from "../file/catalog.ts";
import { type Connection, selectColumn } from "../file/connection.ts";
import { findLocalCall, localCalls, TIME_FUNCTIONS } from "../sql/local-state.ts";
import { closingParenthesis, quoteName, textOf } from "../sql/tokens.ts";
import type { ParsedObject } from "../writer/clock-guards.ts";

export interface WriteFindings {
  readonly unsupported: readonly { readonly table: string; readonly reason: string }[];
  /** Tables with rows that violate a foreign key. */
  readonly violating: readonly string[];
  /** Tables that a foreign key action changes. */
  readonly cascading: readonly string[];
}

/** Views, shadow tables and some virtual tables are read-only in any program. */
const READ_ONLY = /because it is a view$|may not be modified$/;

/** @param connection - set up like the writer's */
export function checkWrites(
  connection: Connection,
  objects: readonly ParsedObject[],
): WriteFindings {
  const unsupported = objects.flatMap(({ type, name }) => {
    if (type !== "table" && type !== "view") return [];
    const parts = objects.filter(
      (one) => one.type !== "view" && one.tableName.toLowerCase() === name.toLowerCase(),
    );
    const reasons = new Set([
      // An invalid foreign key would hide the error of a trigger.
      ...compileErrors(connection.exec("PRAGMA foreign_keys = OFF"), name),
      ...compileErrors(connection.exec("PRAGMA foreign_keys = ON"), name),
      ...parts.flatMap(
        (part) => findLocalCall(localCalls(part.tokens))?.message ?? timeErrors(connection, part),
      ),
    ]);
    return reasons.size === 0 ? [] : { table: name, reason: [...reasons].join(". ") };
  });
  const tables = storedTables(connection).map(({ name }) => name);
  return {
    unsupported,
    violating: tables.filter((table) => violatesKey(connection, table)),
    cascading: tables.filter((table) => hasKeyAction(connection, table)),
  };
}

/** Compiling a statement also compiles its defaults, indexes, triggers and foreign keys. */
function compileErrors(connection: Connection, name: string): string[] {
  const table = `main.${quoteName(name)}`;
  const assignments = (): string[] =>
    describeObject<ColumnInfo>(connection, "table_info", name).map(
      (column) => `${quoteName(column.name)} = ?`,
    );
  return [
    ...errorOf(() => connection.prepare(`SELECT DISTINCT * FROM ${table}`)),
    ...errorOf(() => connection.prepare(`INSERT INTO ${table} DEFAULT VALUES`)),
    ...errorOf(() => connection.prepare(`UPDATE ${table} SET ${assignments()}`)),
    ...errorOf(() => connection.prepare(`DELETE FROM ${table}`)),
  ].filter((message) => !READ_ONLY.test(message));
}

/** Time functions reject a modifier only when they run. They get the literals of each call. */
function timeErrors(connection: Connection, { sql, tokens }: ParsedObject): string[] {
  return tokens.flatMap(({ name }, at) => {
    if (!TIME_FUNCTIONS.has(name) || tokens[at + 1]?.word !== "(") return [];
    const args = tokens.slice(at + 2, closingParenthesis(tokens, at + 1));
    const literals = args.filter(({ isString }) => isString).map((one) => textOf(sql, [one]));
    const time = args.some((one) => one.name === "now") ? "'now'" : "NULL";
    return errorOf(() => connection.exec(`SELECT date(${[time, ...literals]})`));
  });
}

function errorOf(run: () => unknown): string[] {
  try {
    run();
    return [];
  } catch (error) {
    if (toRejection(error) === undefined) throw error;
    return [(error as Error).message];
  }
}

function violatesKey(connection: Connection, table: string): boolean {
  try {
    const sql = "SELECT 1 FROM pragma_foreign_key_check(?) LIMIT 1";
    return selectColumn(connection, sql, table).length > 0;
  } catch (error) {
    // The key itself is invalid, which `compileErrors` reports.
    if (sqliteCodeOf(error)?.startsWith("SQLITE_ERROR")) return false;
    throw error;
  }
}

function hasKeyAction(connection: Connection, table: string): boolean {
  type ForeignKey = Record<"on_update" | "on_delete", string>;
  return describeObject<ForeignKey>(connection, "foreign_key_list", table).some((key) =>
    /CASCADE|SET/.test(key.on_update + key.on_delete),
  );
}
