import { renameSync } from "node:fs";
import { type Conversion, copyTables } from "./copy-tables.js";

/** Converts a temporary snapshot file that no connection has open. The result is not synced. */
export function convertSnapshot(file: string, conversion: Conversion): void {
  const copy = `${file}-converted`;
  copyTables(file, copy, conversion);
  renameSync(copy, file);
}
