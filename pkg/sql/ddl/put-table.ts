import type { WriteSetBuilder } from "../dml/write-set.js";
import {
  INDEX_DEFINITIONS,
  indexesOf,
  keyspacesOf,
  SEQUENCES,
  TABLES,
  type TableDefinition,
} from "../tables/definition.js";
import { encodeDefinition } from "../tables/definition-codec.js";

/**
 * Returns, by name, the entries that declare a table's keyspaces (the key-value collections that
 * hold its data) and secondary indexes to the storage layer.
 */
function storageDefinitions(table: TableDefinition): ReadonlyMap<string, string> {
  return new Map([
    ...keyspacesOf(table).map((keyspace) => [keyspace, JSON.stringify([keyspace])] as const),
    ...indexesOf(table).map(
      ({ storageName, columns }) =>
        [storageName, JSON.stringify([table.keyspace, ...columns])] as const,
    ),
  ]);
}

const sequencesOf = (table: TableDefinition | undefined) =>
  (table?.columns ?? []).flatMap(({ sequence }) => sequence ?? []);

/**
 * Replaces a table definition, creating and dropping its keyspaces, indexes and sequences to match.
 * @param before - undefined to create the table
 * @param after - undefined to drop it
 */
export function putTable(
  before: TableDefinition | undefined,
  after: TableDefinition | undefined,
  changes: WriteSetBuilder,
): void {
  const previous = before === undefined ? new Map<string, string>() : storageDefinitions(before);
  const next = after === undefined ? new Map<string, string>() : storageDefinitions(after);
  for (const name of previous.keys())
    if (!next.has(name)) changes.set(INDEX_DEFINITIONS, name, null);
  for (const [name, data] of next) changes.set(INDEX_DEFINITIONS, name, data);
  const keyspaces = new Set(after === undefined ? [] : keyspacesOf(after));
  for (const keyspace of before === undefined ? [] : keyspacesOf(before))
    if (!keyspaces.has(keyspace)) changes.drop.add(keyspace);
  const sequences = sequencesOf(after);
  for (const sequence of sequencesOf(before))
    if (!sequences.includes(sequence)) changes.set(SEQUENCES, sequence, null);
  if (before !== undefined && before.name !== after?.name) changes.set(TABLES, before.name, null);
  if (after !== undefined) changes.set(TABLES, after.name, encodeDefinition(after));
}
