import type { Thing } from "../integrity/thing.js";
import type { RowStore } from "./row-store.js";

/**
 * Overwrites or deletes a row unconditionally, for repair.
 * @param id - see `rowId`
 */
export function replaceRow(rows: RowStore, id: string, thing: Thing | undefined): void {
  const [space = "", key = ""] = id.split("\0");
  rows.deleteRow(space, key);
  if (thing?.kind === "t") rows.putRow(thing.row, false);
}
