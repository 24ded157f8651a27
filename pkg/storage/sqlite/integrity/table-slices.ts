import { compareUtf8 } from "../../../base/utf8-order.ts";
import { corruptionError } from "../../integrity/corruption.ts";
import type { Connection } from "../connection.ts";

export const SLICE_ROWS_MAX = 256;
const SLICE_KEYS_MAX = 1_024;

/** Scans a table in rowid order. No statement stays open between two slices. */
export function* rowSlices<Row>(
  connection: Connection,
  table: string,
  columns: string,
): Iterable<readonly Row[]> {
  const slice = connection.prepare(
    `SELECT rowid AS "rowid", ${columns} FROM ${table} WHERE rowid > ? ORDER BY rowid LIMIT ${SLICE_ROWS_MAX}`,
  );
  let after = Number.MIN_SAFE_INTEGER;
  for (;;) {
    const rows = slice.all(after) as { readonly rowid: number }[];
    const last = rows.at(-1);
    if (last === undefined) return;
    if (last.rowid <= after) throw corruptionError(`the key order of ${table}`);
    after = last.rowid;
    yield rows.map(({ rowid: _, ...row }) => row as Row);
  }
}

/** The same for the values of a unique column, in their order. */
export function* idSlices(connection: Connection, table: string, id: string): Iterable<string[]> {
  const order = `ORDER BY ${id} LIMIT ${SLICE_KEYS_MAX}`;
  const next = connection.prepare(`SELECT ${id} FROM ${table} WHERE ${id} > ? ${order}`).pluck();
  let ids = connection.prepare(`SELECT ${id} FROM ${table} ${order}`).pluck().all() as string[];
  while (ids.length > 0) {
    yield ids;
    const last = ids.at(-1) as string;
    ids = next.all(last) as string[];
    if (ids.length > 0 && compareUtf8(ids.at(-1) as string, last) <= 0)
      throw corruptionError(`the key order of ${table}`);
  }
}
