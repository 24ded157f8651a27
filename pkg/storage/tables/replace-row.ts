import type { StoredRecord } from "../integrity/stored-record.js";
import type { RowStore } from "./row-store.js";

/**
 * Overwrites or deletes a row without checking preconditions, to repair it.
 * @param id - the row's keyspace (table) name and its key, separated by a NUL character
 */
export function replaceRow(rows: RowStore, id: string, record: StoredRecord | undefined): void {
  const [space = "", key = ""] = id.split("\0");
  rows.deleteRow(space, key);
  if (record?.kind === "t") rows.putRow(record.row, false);
}
