import type { PackedResult } from "../format/command.ts";
import type { SqlParams, SqlValue } from "../values.ts";
import type { Statement } from "./connection.ts";

/** @param checkSize - receives the size so far, and throws to end an endless result */
export function readRows(
  statement: Statement,
  params: SqlParams,
  checkSize: (bytes: number, columns: number) => void,
  rowsMax?: number,
): SqlValue[][] {
  const rows: SqlValue[][] = [];
  let bytes = 0;
  for (const row of statement.iterate(params) as Iterable<SqlValue[]>) {
    for (const value of row) {
      bytes += 8 + (typeof value === "string" || Buffer.isBuffer(value) ? value.length : 0);
    }
    checkSize(bytes, row.length);
    if (rows.push(row) === rowsMax) break;
  }
  return rows;
}

/** A result with the statement's columns and their declared types. */
export function describeStatement(
  statement: Statement,
  rows: SqlValue[][] = [],
  changes = 0,
  rowid: number | bigint = 0,
): PackedResult {
  const columns = statement.reader ? statement.columns() : [];
  return [changes, rowid, columns.map(({ name }) => name), rows, columns.map(({ type }) => type)];
}

/** Describes a statement that has not run. Each row is the source of one of its columns. */
export function describeOrigins(statement: Statement): PackedResult {
  const columns = statement.reader ? statement.columns() : [];
  return describeStatement(
    statement,
    columns.map(({ column, table, database }) => [column, table, database]),
  );
}
