/**
 * Converts the `numeric` values of existing tables to the encoding of format level 6. Each step is
 * one ordinary transaction of bounded size, and its progress is stored in the table's definition,
 * so any leader can continue. Tables stay readable throughout, and a value never changes what it
 * shows, unless that would make two keys equal.
 */

import type { DdlContext } from "../ddl/context.ts";
import { putTable } from "../ddl/put-table.ts";
import { withMissingValues } from "../dml/row-writer.ts";
import {
  isInexactNumeric,
  type TableColumn,
  type TableDefinition,
  type VersionedTable,
} from "../tables/definition.ts";
import { encodeRow, splitRow } from "../tables/row-codec.ts";
import { encodeExact, fullNumeric, shownNumeric } from "../tables/stored-numeric.ts";
import {
  type Collision,
  collisionOf,
  hasLongKey,
  isJsonNumber,
  keyOrdinals,
  scaleOf,
  shortenKeys,
} from "./shorten-numeric-keys.ts";

export interface ConversionStep {
  /** The table that the step worked on; undefined if none can be converted. */
  readonly table: string | undefined;
  readonly isTableDone: boolean;
  /** The values that kept their full digits in this step. */
  readonly collisions: readonly Collision[];
  /** Exactly equal values in one key. They keep their table from being converted. */
  readonly duplicates: readonly Collision[];
}

const ROWS_PER_STEP = 2_000;
/** A step ends with the row that exceeds this size. */
const CHARS_PER_STEP = 1024 * 1024;

export const needsConversion = ({ view, columns }: TableDefinition): boolean =>
  view === undefined && columns.some(isInexactNumeric);

/** Adds the next step of the conversion to the context's write set. */
export function convertNumerics(ddl: DdlContext): ConversionStep {
  const tables = ddl.tables.filter(needsConversion);
  const started = tables.find(({ convertedUpTo }) => convertedUpTo !== undefined);
  if (started !== undefined) return convertRows(started, ddl);
  const duplicates: Collision[] = [];
  for (const table of tables) {
    const keys = shortenKeys(table, ddl);
    duplicates.push(...keys.duplicates);
    if (!keys.hasChanges && keys.duplicates.length > 0) continue;
    // The new version of the definition also fails every write that was prepared below level 6.
    if (!keys.hasChanges) putTable(table, { ...table, convertedUpTo: "" }, ddl.changes);
    return { table: table.name, isTableDone: false, collisions: keys.collisions, duplicates: [] };
  }
  return { table: undefined, isTableDone: false, collisions: [], duplicates };
}

/** The keys of the next rows that hold a JSON number, or a default from before the column existed. */
function nextKeys(table: TableDefinition, { source }: DdlContext): readonly string[] {
  const tests = table.columns.flatMap((column, ordinal) => {
    if (!isInexactNumeric(column)) return [];
    const missing = isJsonNumber(column.missingValue ?? "null") ? "real" : "null";
    return `coalesce(json_type(data, '$[${ordinal}]'), '${missing}') IN ('integer', 'real')`;
  });
  const sql = `SELECT key FROM rows_${table.keyspace}
    WHERE key > @after AND _watch(key) AND (${tests.join(" OR ")}) ORDER BY key LIMIT ${ROWS_PER_STEP}`;
  const rows = source.query(sql, { after: table.convertedUpTo ?? "" });
  return Array.from(rows, ([key]) => key as string);
}

/** No key changes here: a key that `shortenKeys` has left long keeps its digits. */
function convertRows(table: VersionedTable, ddl: DdlContext): ConversionStep {
  const { changes } = ddl;
  const keyColumns = keyOrdinals(table);
  const collisions: Collision[] = [];
  const convert = (encoded: string, ordinal: number): string => {
    const column = table.columns[ordinal];
    if (column === undefined || !isInexactNumeric(column) || !isJsonNumber(encoded)) return encoded;
    if (!keyColumns.includes(ordinal) || !hasLongKey(encoded))
      return encodeExact(shownNumeric(encoded, scaleOf(column)));
    collisions.push(collisionOf(table, column, encoded));
    return encodeExact(fullNumeric(encoded, scaleOf(column)));
  };
  let [convertedUpTo, chars] = ["", 0];
  for (const key of nextKeys(table, ddl)) {
    const data = changes.get(table.keyspace, key) as string;
    const converted = encodeRow(withMissingValues(table, splitRow(data)).map(convert));
    changes.write(table.keyspace, key, converted);
    convertedUpTo = key;
    chars += converted.length;
    if (chars > CHARS_PER_STEP) break;
  }
  // An UPDATE can move a row behind the position, so only an empty pass from the start ends it.
  const isTableDone = convertedUpTo === "" && table.convertedUpTo === "";
  if (isTableDone) changes.guardRange(table.keyspace, "");
  const next = isTableDone
    ? { ...table, columns: table.columns.map(asExact), convertedUpTo: undefined }
    : { ...table, convertedUpTo };
  putTable(table, next, changes);
  return { table: table.name, isTableDone, collisions, duplicates: [] };
}

/** Every row now has its own value in place of a default that was a JSON number. */
function asExact(column: TableColumn): TableColumn {
  if (!isInexactNumeric(column)) return column;
  const { missingValue, ...rest } = column;
  return { ...(isJsonNumber(missingValue ?? "null") ? rest : column), isExact: true };
}
