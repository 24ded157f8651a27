/**
 * Runs an UPDATE of `sqlite_schema`. SQLite checks nothing, and an invalid schema would stop every
 * replica, so the result must pass the checks of CREATE and `integrity_check`.
 */

import { invalid, sqliteCodeOf, toRejection } from "../errors.ts";
import { type ColumnInfo, describeObject, type SchemaObject } from "../file/catalog.ts";
import {
  type Connection,
  selectAll,
  selectColumn,
  withConnection,
  withWritableSchema,
} from "../file/connection.ts";
import { classifyWrite, type StatementInfo } from "../sql/classify.ts";
import { INTERNAL_PREFIX } from "../sql/local-state.ts";
import { quoteName, tokenize } from "../sql/tokens.ts";
import { requoteStrings } from "./clock-guards.ts";

interface SchemaRow extends Omit<SchemaObject, "sql"> {
  readonly rowid: number;
  readonly rootpage: number;
  readonly sql: unknown;
}

export interface SchemaEditDeps {
  readonly connection: Connection;
  /** Applies the writer's own rules to a new definition, once it is in force. */
  checkDefinition(definition: StatementInfo, tableName: string): void;
}

const ROWS = `SELECT rowid, type, name, tbl_name AS tableName, rootpage, sql
  FROM main.sqlite_schema ORDER BY rowid`;
const INSERT_ROW = `INSERT INTO main.sqlite_schema (rowid, type, name, tbl_name, rootpage, sql)
  VALUES (:rowid, :type, :name, :tableName, :rootpage, :sql)`;
const FIXED_COLUMNS = ["rowid", "type", "name", "tableName", "rootpage"] as const;

/** The caller rolls back if it throws. */
export function editSchema<T>(deps: SchemaEditDeps, update: () => T): T {
  const { connection } = deps;
  const all = selectAll<SchemaRow>(connection, ROWS);
  const isInternal = ({ name }: SchemaRow): boolean => name.startsWith(INTERNAL_PREFIX);
  const before = all.filter((row) => !isInternal(row));
  const { result, edited } = withWritableSchema(connection, () => {
    // The statement sees the rows that a plain file would have.
    connection.exec(`DELETE FROM main.sqlite_schema WHERE name GLOB '${INTERNAL_PREFIX}*'`);
    const result = update();
    const edited = editedRows(before, selectAll<SchemaRow>(connection, ROWS));
    for (const row of all.filter(isInternal)) connection.prepare(INSERT_ROW).run(row);
    return { result, edited };
  });
  if (edited.length === 0) return result;
  const checks = edited.map((row) => checksOf(deps, row, before));
  // Every connection reloads its schema when this number changes, and this one at a rollback too.
  const version = connection.pragma("main.schema_version", { simple: true }) as number;
  withWritableSchema(connection, () => connection.pragma(`main.schema_version = ${version + 1}`));
  undoIfInvalid("the schema", () => connection.exec("SELECT 1 FROM main.sqlite_schema LIMIT 1"));
  for (const check of checks) check();
  return result;
}

function editedRows(before: readonly SchemaRow[], after: readonly SchemaRow[]): SchemaRow[] {
  const isFixed = (row: SchemaRow, at: number): boolean =>
    FIXED_COLUMNS.every((column) => row[column] === after[at]?.[column]);
  if (before.every(isFixed)) return after.filter(({ sql }, at) => sql !== before[at]?.sql);
  throw undone("only its column sql can be changed; use ALTER TABLE, or DROP and CREATE");
}

/** Call while the former schema is loaded. @returns the checks that need the new one */
function checksOf(deps: SchemaEditDeps, row: SchemaRow, before: readonly SchemaRow[]): () => void {
  const { connection } = deps;
  const { type, name, tableName } = row;
  const subject = `${type} ${name}`;
  const kind = describeObject<{ type: string }>(connection, "table_list", name)[0]?.type ?? "";
  if (/^sqlite_/i.test(name) || (type === "table" && kind !== "table"))
    throw undone(`${subject} is maintained by SQLite or by a virtual table; use DROP and CREATE`);
  const definition = undoIfInvalid(subject, () => checkText(row));
  const hadRowid = type === "table" && hasRowid(connection, name);
  const sql = withFormerStrings(connection, row, before);
  return () =>
    undoIfInvalid(subject, () => {
      if (type === "table") {
        withConnection(":memory:", (empty) => empty.prepare(sql));
        checkStorage(connection, definition, name, hadRowid, before);
      } else connection.prepare(underUnusedName(sql));
      deps.checkDefinition(definition, tableName);
      if (type === "table" || type === "index") checkRows(connection, tableName);
    });
}

function checkText({ type, sql }: SchemaRow): StatementInfo {
  const start = new RegExp(`^create (unique )?${type} `);
  const words = typeof sql === "string" ? tokenize(sql).map(({ word }) => word) : [];
  if (start.test(words.slice(0, 4).join(" "))) return classifyWrite(sql as string);
  throw invalid(`its text must be a CREATE ${type.toUpperCase()} statement`);
}

/** A table or an index from another program keeps its strings in double quotes. */
function withFormerStrings(
  connection: Connection,
  { rowid, type, tableName, sql }: SchemaRow,
  before: readonly SchemaRow[],
): string {
  const namesIn = (text: unknown): string[] => tokenize(String(text)).map(({ name }) => name);
  if (type !== "table" && type !== "index") return String(sql);
  const former = namesIn(before.find((row) => row.rowid === rowid)?.sql);
  const columns = describeObject<ColumnInfo>(connection, "table_xinfo", tableName);
  return requoteStrings(String(sql), [
    ...columns.map(({ name }) => name.toLowerCase()),
    ...namesIn(sql).filter((name) => !former.includes(name)),
  ]);
}

/** Loading a schema omits some checks, such as that of function names. Compiling it again does not. */
function underUnusedName(sql: string): string {
  const tokens = tokenize(sql);
  const at = tokens[1]?.word === "unique" ? 3 : 2;
  const name = tokens[tokens[at]?.word === "if" && tokens[at + 1]?.word === "not" ? at + 3 : at];
  return `${sql.slice(0, name?.start)} ${INTERNAL_PREFIX}edited ${sql.slice(name?.end)}`;
}

function hasRowid(connection: Connection, table: string): boolean {
  return describeObject<{ wr: number }>(connection, "table_list", table)[0]?.wr === 0;
}

/** SQLite would report each of these as a corrupt file. */
function checkStorage(
  connection: Connection,
  { sql }: StatementInfo,
  table: string,
  hadRowid: boolean,
  rows: readonly SchemaRow[],
): void {
  const isStored = (name: string): boolean => rows.some((row) => row.name === name);
  if (hasRowid(connection, table) !== hadRowid) throw invalid("WITHOUT ROWID cannot be changed");
  const indexes = describeObject<Record<"name" | "origin", string>>(
    connection,
    "index_list",
    table,
  );
  if (indexes.some(({ name, origin }) => !isStored(name) && (hadRowid || origin !== "pk")))
    throw invalid("a new UNIQUE or PRIMARY KEY constraint has no index");
  if (tokenize(sql).some(({ word }) => word === "autoincrement") && !isStored("sqlite_sequence"))
    throw invalid("AUTOINCREMENT needs the table sqlite_sequence");
}

function checkRows(connection: Connection, table: string): void {
  let finding: string | undefined;
  try {
    [finding] = selectColumn<string>(
      connection,
      `PRAGMA main.integrity_check(${quoteName(table)})`,
    );
  } catch (error) {
    // After this error, SQLite fails every write until the transaction ends.
    if (sqliteCodeOf(error) === "SQLITE_CORRUPT") connection.exec("ROLLBACK");
    throw error;
  }
  if (finding !== "ok") throw invalid(`PRAGMA integrity_check reports: ${finding}`);
}

/** SQLite reports an invalid schema as corruption, which must not count as a fault of this node. */
function undoIfInvalid<T>(subject: string, check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (!toRejection(error) && !sqliteCodeOf(error)?.startsWith("SQLITE_CORRUPT")) throw error;
    throw undone(`${subject} would be invalid: ${(error as Error).message}`);
  }
}

function undone(reason: string): Error {
  return invalid(`the update of sqlite_schema was undone, because ${reason}`);
}
