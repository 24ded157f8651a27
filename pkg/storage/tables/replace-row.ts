import type { StoredRecord } from "../integrity/stored-record.js";
import type { RowStore } from "./row-store.js";

/**
 * Overwrites or deletes a row unconditionally, for repair.
 * @param id - see `rowId`
 */
export function replaceRow(rows: RowStore, id: string, record: StoredRecord | undefined): void {
  const [space = "", key = ""] = id.split("\0");
  rows.deleteRow(space, key);
  if (record?.kind === "t") rows.putRow(record.row, false);
}
