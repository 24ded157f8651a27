/**
 * Before format level 6, the key of a `numeric` had all digits of its double, although only 15 were
 * shown: 0.1 + 0.2 showed 0.3 and had the key 0.30000000000000004. This gives such values the key
 * of what they show, at once in all columns that foreign keys connect.
 */

import type { DdlContext } from "../ddl/context.ts";
import { type Row, RowWriter, withMissingValues } from "../dml/row-writer.ts";
import {
  isInexactNumeric,
  TABLES,
  type TableColumn,
  type TableDefinition,
  type VersionedTable,
} from "../tables/definition.ts";
import { ENCODED_NULL, indexKey, keyPart, splitRow } from "../tables/row-codec.ts";
import {
  decodeExact,
  encodeExact,
  fullNumeric,
  numericKey,
  shownNumeric,
} from "../tables/stored-numeric.ts";
import { type NumericCell, numericText } from "../types/numeric.ts";

/** A value that cannot become what it has shown so far. */
export interface Collision {
  readonly table: string;
  readonly column: string;
  readonly shown: string;
  readonly kept: string;
}

export interface ShortenedKeys {
  readonly hasChanges: boolean;
  readonly collisions: readonly Collision[];
  readonly duplicates: readonly Collision[];
}

/** A row with a long key. `key` and `row` follow its changes. */
interface LongRow {
  readonly table: VersionedTable;
  /** Its columns that foreign keys connect with the column at hand. */
  readonly ordinals: readonly number[];
  key: string;
  row: Row;
}

/** A step ends after the value whose rows exceed this weight; see `weightOf`. */
const STEP_WEIGHT = 10_000;
/** The rows of one value must fit in one commit. A value with more keeps its digits. */
const VALUE_WEIGHT_MAX = 60_000;

/** A row's share of a commit, in units of about 200 bytes. Each key is deleted and inserted. */
const weightOf = ({ table, row }: LongRow): number =>
  2 * (1 + table.unique.length + (table.foreign?.length ?? 0)) + row.join().length / 200;

export const isJsonNumber = (encoded: string): boolean =>
  encoded !== ENCODED_NULL && !encoded.startsWith('"');

export const scaleOf = ({ modifiers }: TableColumn): number => modifiers[1] ?? 0;

const shownKey = (key: string): string => numericKey(shownNumeric(key, 0));
export const hasLongKey = (key: string): boolean => isJsonNumber(key) && shownKey(key) !== key;

/** The columns of primary, unique and foreign keys. */
export const keyOrdinals = ({
  primary,
  unique,
  foreign = [],
}: TableDefinition): readonly number[] =>
  [...(primary === null ? [] : [primary]), ...unique, ...foreign].flatMap(({ columns }) => columns);

export function collisionOf(
  table: TableDefinition,
  column: TableColumn,
  encoded: string,
): Collision {
  const [shown, kept] = [shownNumeric, fullNumeric].map((read) =>
    numericText(read(encoded, scaleOf(column))),
  ) as [string, string];
  return { table: table.name, column: column.name, shown, kept };
}

/** Changes some of the long keys of a table. Call it until it reports no changes. */
export function shortenKeys(table: VersionedTable, ddl: DdlContext): ShortenedKeys {
  const duplicates: Collision[] = [];
  for (const ordinal of new Set(keyOrdinals(table))) {
    if (!isInexactNumeric(table.columns[ordinal] as TableColumn)) continue;
    const result = shortenColumns(connectedColumns(table, ordinal, ddl.tables), ddl);
    if (result.hasChanges) return result;
    duplicates.push(...result.duplicates);
  }
  return { hasChanges: false, collisions: [], duplicates };
}

type Columns = ReadonlyMap<VersionedTable, readonly number[]>;

function connectedColumns(
  start: VersionedTable,
  first: number,
  tables: readonly VersionedTable[],
): Columns {
  const found = new Map<VersionedTable, number[]>();
  const visit = (table: VersionedTable | undefined, ordinal: number | undefined): void => {
    if (table === undefined || ordinal === undefined || found.get(table)?.includes(ordinal)) return;
    found.set(table, [...(found.get(table) ?? []), ordinal]);
    for (const child of tables)
      for (const { columns, parent, parentColumns } of child.foreign ?? []) {
        if (parent === table.name) visit(child, columns[parentColumns.indexOf(ordinal)]);
        if (child !== table) continue;
        const referenced = tables.find(({ name }) => name === parent);
        visit(referenced, parentColumns[columns.indexOf(ordinal)]);
      }
  };
  visit(start, first);
  return found;
}

/** The rows with long keys, by the key of the value that they would show. */
function longRows(columns: Columns, { source, changes }: DdlContext): Map<string, Set<LongRow>> {
  const byValue = new Map<string, Set<LongRow>>();
  for (const [table, ordinals] of columns)
    for (const [key, data] of source.rows(table.keyspace)) {
      changes.step();
      const long = { table, ordinals, key, row: withMissingValues(table, splitRow(data)) };
      for (const ordinal of ordinals) {
        const part = keyPart(long.row[ordinal] ?? ENCODED_NULL);
        if (!hasLongKey(part)) continue;
        const value = shownKey(part);
        byValue.set(value, (byValue.get(value) ?? new Set<LongRow>()).add(long));
      }
    }
  return byValue;
}

function shortenColumns(columns: Columns, ddl: DdlContext): ShortenedKeys {
  const collisions: Collision[] = [];
  const duplicates: Collision[] = [];
  let weight = 0;
  for (const [value, set] of longRows(columns, ddl)) {
    const rows = [...set];
    const cost = rows.reduce((sum, row) => sum + weightOf(row), 0);
    const isLong = (encoded: string) => hasLongKey(encoded) && shownKey(encoded) === value;
    // An integer beyond 2^53 that was stored as a double changes its key even with all its digits.
    const mustMove = (encoded: string) =>
      isLong(encoded) && numericKey(fullNumeric(encoded, 0)) !== encoded;
    const fits = cost <= VALUE_WEIGHT_MAX;
    if (fits && !sharesKeyWithExact(rows, isLong) && rekey(rows, isLong, shownNumeric, ddl))
      weight += cost;
    else {
      const moving = rows.flatMap(({ table, ordinals, row }) =>
        ordinals
          .filter((ordinal) => mustMove(row[ordinal] as string))
          .map((at) => collisionOf(table, table.columns[at] as TableColumn, row[at] as string)),
      );
      const isMoved = moving.length > 0 && fits && rekey(rows, mustMove, fullNumeric, ddl);
      for (const one of moving) (isMoved ? collisions : duplicates).push(one);
      if (isMoved) weight += cost;
    }
    if (weight > STEP_WEIGHT) break;
  }
  if (weight > 0)
    for (const { name, version, keyspace } of columns.keys()) {
      ddl.changes.lockTable(name, "exclusive");
      ddl.changes.guardVersion(TABLES, name, version);
      ddl.changes.guardRange(keyspace, "");
    }
  return { hasChanges: weight > 0, collisions, duplicates };
}

/** A value that was written exactly must not change, and neither may the keys that it matches. */
const sharesKeyWithExact = (rows: readonly LongRow[], isLong: (key: string) => boolean): boolean =>
  rows.some(({ ordinals, row }) =>
    ordinals.some((ordinal) => {
      const cell = decodeExact(row[ordinal] as string);
      return cell !== undefined && isLong(numericKey(cell));
    }),
  );

/** Converts the chosen values in all rows, or in none if two keys would become equal. */
function rekey(
  rows: readonly LongRow[],
  isChosen: (encoded: string) => boolean,
  read: (encoded: string, scale: number) => NumericCell,
  { changes, tables, source, context }: DdlContext,
): boolean {
  const converted = rows.map(({ table, ordinals, row }) =>
    row.map((encoded, ordinal) =>
      ordinals.includes(ordinal) && isChosen(encoded)
        ? encodeExact(read(encoded, scaleOf(table.columns[ordinal] as TableColumn)))
        : encoded,
    ),
  );
  const taken = new Set<string>();
  for (const [at, { table, row }] of rows.entries()) {
    const { primary, unique, keyspace } = table;
    for (const index of primary === null ? unique : [{ ...primary, keyspace }, ...unique]) {
      const key = indexKey(converted[at] as Row, index.columns);
      if (key === undefined || key === indexKey(row, index.columns)) continue;
      const id = `${index.keyspace}\0${key}`;
      if (taken.has(id) || changes.get(index.keyspace, key) !== null) return false;
      taken.add(id);
    }
  }
  // References stay valid without referential actions, because all their columns change together.
  const writer = new RowWriter({ changes, tables, source, text: context.text, newKey: () => "" });
  for (const [at, long] of rows.entries()) {
    const row = converted[at] as Row;
    writer.remove(long.table, long.key, long.row, row);
    long.key = writer.add(long.table, row, long.key);
    long.row = row;
  }
  return true;
}
