/**
 * SQLite fails `date('now')` in an index, a CHECK constraint or a generated column, also if 'now' is
 * a column's value. A replaced function cannot see where it is called, and would corrupt the index.
 * Temporary triggers on the few tables with such expressions restore the check.
 */

import { type ColumnInfo, describeObject, type SchemaObject } from "../file/catalog.ts";
import { type Connection, selectColumn } from "../file/connection.ts";
import { EXECUTE_FIRST_LEVEL } from "../format/execution.ts";
import { TIME_FUNCTIONS } from "../sql/local-state.ts";
import { closingParenthesis, quoteName, type Token, textOf, tokenize } from "../sql/tokens.ts";

export interface ParsedObject extends SchemaObject {
  readonly tokens: readonly Token[];
  readonly clockChecks: readonly string[];
}

const PLACES = new Map([
  ["check", "a CHECK constraint"],
  ["as", "a generated column"],
]);

export function dropClockGuards(connection: Connection): void {
  const sql = "SELECT name FROM temp.sqlite_schema WHERE name GLOB '_nornic_*'";
  for (const name of selectColumn<string>(connection, sql)) {
    connection.exec(`DROP TRIGGER IF EXISTS temp.${quoteName(name)}`);
  }
}

export function createClockGuards(
  connection: Connection,
  objects: readonly ParsedObject[],
  level = EXECUTE_FIRST_LEVEL,
): void {
  const byTable = new Map<string, string[]>();
  for (const object of objects) {
    const checks = byTable.get(object.tableName) ?? [];
    if (object.type === "table") checks.unshift(...object.clockChecks);
    else checks.push(...object.clockChecks);
    if (checks.length > 0) byTable.set(object.tableName, checks);
  }
  for (const [table, checks] of byTable) {
    const columns = describeObject<ColumnInfo>(connection, "table_xinfo", table);
    const names = columns.map(({ name }) => name.toLowerCase());
    const calls =
      level < EXECUTE_FIRST_LEVEL ? checks.join() : requoteStrings(checks.join(), names);
    const row = columns.map(({ name }) => `new.${quoteName(name)} AS ${quoteName(name)}`).join();
    for (const event of ["INSERT", "UPDATE"]) {
      connection.exec(
        `CREATE TEMP TRIGGER ${quoteName(`_nornic_${event}_${table}`)}
         AFTER ${event} ON main.${quoteName(table)} WHEN _nornic_has_read_clock()
         BEGIN SELECT ${calls} FROM (SELECT ${row}) AS ${quoteName(table)}; END`,
      );
    }
  }
}

/**
 * A stored index or constraint may have strings in double quotes, which a new statement may not.
 * @param names - in lower case, those that are no strings
 */
export function requoteStrings(sql: string, names: readonly string[]): string {
  return tokenize(sql).reduceRight((text, { name, start, end }, at, tokens) => {
    const isName = names.includes(name) || /[.(]/.test(tokens[at + 1]?.word ?? "");
    if (sql[start] !== '"' || isName) return text;
    const value = sql
      .slice(start + 1, end - 1)
      .replaceAll('""', '"')
      .replaceAll("'", "''");
    return `${text.slice(0, start)}'${value}'${text.slice(end)}`;
  }, sql);
}

/** The calls that a guard makes for the time functions in this object. */
export function clockChecksOf({ type, sql }: SchemaObject, tokens: readonly Token[]): string[] {
  if (type === "index") {
    return checksIn(sql, tokens.slice(tokens.findIndex(({ word }) => word === "(")), "an index");
  }
  if (type !== "table" || tokens[1]?.word === "virtual") return [];
  return tokens.flatMap(({ word }, at) => {
    const place = PLACES.get(word);
    if (place === undefined || tokens[at + 1]?.word !== "(") return [];
    return checksIn(sql, tokens.slice(at, closingParenthesis(tokens, at + 1)), place);
  });
}

function checksIn(sql: string, tokens: readonly Token[], place: string): string[] {
  return tokens.flatMap(({ name }, at) => {
    if (!TIME_FUNCTIONS.has(name) || tokens[at + 1]?.word !== "(") return [];
    const args = textOf(sql, tokens.slice(at + 2, closingParenthesis(tokens, at + 1)));
    const list = args === "" || args === "*" ? "" : `, ${args.replace(/^(distinct|all)\s/i, "")}`;
    return `_nornic_forbid_clock('${place}', '${name}'${list})`;
  });
}
