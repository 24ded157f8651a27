import {
  definitionText,
  indexesOf,
  LOOK_UPS,
  SEQUENCES,
  spacesOfTable,
  TABLES,
  type TableDefinition,
} from "./definition.js";
import type { RowChanges } from "./row-changes.js";

/** The storage's definitions of a table's keyspaces and secondary indexes, by name. */
function lookUpsOf(table: TableDefinition): ReadonlyMap<string, string> {
  return new Map([
    ...spacesOfTable(table).map((space) => [space, JSON.stringify([space])] as const),
    ...indexesOf(table).map(
      ({ lookUp, columns }) => [lookUp, JSON.stringify([table.space, ...columns])] as const,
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
  changes: RowChanges,
): void {
  const known = before === undefined ? new Map<string, string>() : lookUpsOf(before);
  const wanted = after === undefined ? new Map<string, string>() : lookUpsOf(after);
  for (const name of known.keys()) if (!wanted.has(name)) changes.set(LOOK_UPS, name, null);
  for (const [name, data] of wanted) changes.set(LOOK_UPS, name, data);
  const spaces = new Set(after === undefined ? [] : spacesOfTable(after));
  for (const space of before === undefined ? [] : spacesOfTable(before))
    if (!spaces.has(space)) changes.drop.add(space);
  const sequences = sequencesOf(after);
  for (const sequence of sequencesOf(before))
    if (!sequences.includes(sequence)) changes.set(SEQUENCES, sequence, null);
  if (before !== undefined && before.name !== after?.name) changes.set(TABLES, before.name, null);
  if (after !== undefined) changes.set(TABLES, after.name, definitionText(after));
}
