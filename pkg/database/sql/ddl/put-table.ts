import type { WriteSetBuilder } from "../dml/write-set.ts";
import {
  INDEX_DEFINITIONS,
  indexesOf,
  isExactNumeric,
  keyspacesOf,
  TABLES,
  type TableDefinition,
} from "../tables/definition.ts";
import { encodeDefinition } from "../tables/definition-codec.ts";

/** The entries that declare a table's keyspaces and indexes to the storage layer, by name. */
function storageDefinitions(table: TableDefinition): ReadonlyMap<string, string> {
  const itemOf = (ordinal: number): number | string =>
    isExactNumeric(table.columns[ordinal]) ? `${ordinal} rtrim` : ordinal;
  return new Map([
    ...keyspacesOf(table).map((keyspace) => [keyspace, JSON.stringify([keyspace])] as const),
    ...indexesOf(table)
      .filter(({ columns }) => columns.length > 0)
      .map(
        ({ storageName, columns }) =>
          [storageName, JSON.stringify([table.keyspace, ...columns.map(itemOf)])] as const,
      ),
  ]);
}

/** Marks the columns that have just become `numeric`: all their values are written from now on. */
function withExactNumerics(before: TableDefinition | undefined, table: TableDefinition) {
  if (table.view !== undefined) return table;
  const columns = table.columns.map((column, ordinal) =>
    column.type === "numeric" && before?.columns[ordinal]?.type !== "numeric"
      ? { ...column, isExact: true as const }
      : column,
  );
  return { ...table, columns };
}

/**
 * Replaces a table definition, creating and dropping its keyspaces and indexes to match.
 * @param before - undefined to create the table
 * @param given - undefined to drop it
 */
export function putTable(
  before: TableDefinition | undefined,
  given: TableDefinition | undefined,
  changes: WriteSetBuilder,
): void {
  const after = given && withExactNumerics(before, given);
  const previous = before === undefined ? new Map<string, string>() : storageDefinitions(before);
  const next = after === undefined ? new Map<string, string>() : storageDefinitions(after);
  for (const name of previous.keys())
    if (!next.has(name)) changes.set(INDEX_DEFINITIONS, name, null);
  for (const [name, data] of next) changes.set(INDEX_DEFINITIONS, name, data);
  const keyspaces = new Set(after === undefined ? [] : keyspacesOf(after));
  for (const keyspace of before === undefined ? [] : keyspacesOf(before))
    if (!keyspaces.has(keyspace)) changes.drop.add(keyspace);
  if (before !== undefined && before.name !== after?.name) changes.set(TABLES, before.name, null);
  if (after !== undefined) changes.set(TABLES, after.name, encodeDefinition(after));
}
