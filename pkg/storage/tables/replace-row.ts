import type { StoredRecord } from "../integrity/stored-record.ts";
import type { RowStore } from "./row-store.ts";

/** Overwrites or deletes the row with this `rowId` unconditionally, for repair. */
export function replaceRow(rows: RowStore, id: string, record: StoredRecord | undefined): void {
  const [space = "", key = ""] = id.split("\0");
  rows.deleteRow(space, key);
  if (record?.kind === "t") rows.putRow(record.row, false);
}
