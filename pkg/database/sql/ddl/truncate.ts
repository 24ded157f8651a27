import { SqlError } from "../errors.ts";
import type { TableDefinition, TableIndex, VersionedTable } from "../tables/definition.ts";
import { restartOwnedSequences } from "./column-sequences.ts";
import type { DdlContext } from "./context.ts";
import { putTable } from "./put-table.ts";
import { guardRows } from "./table-locks.ts";

/**
 * TRUNCATE.
 * @throws SqlError `0A000` if a table that is not truncated references one that is
 */
export function truncateTables(
  named: readonly VersionedTable[],
  { isCascade, isRestarted }: { readonly isCascade: boolean; readonly isRestarted: boolean },
  ddl: DdlContext,
): void {
  const tables = new Map(named.map((table) => [table.name, table]));
  // With CASCADE the map grows during the iteration, so added tables are checked too.
  for (const table of tables.values())
    for (const name of table.referencedBy ?? []) {
      const child = ddl.tables.find((one) => one.name === name);
      if (child === undefined || tables.has(name)) continue;
      if (!isCascade) {
        const message = "cannot truncate a table referenced in a foreign key constraint";
        throw new SqlError("0A000", message, {
          detail: `Table "${name}" references "${table.name}".`,
          hint: `Truncate table "${name}" at the same time, or use TRUNCATE ... CASCADE.`,
        });
      }
      tables.set(name, child);
    }
  for (const table of tables.values()) guardRows(table, ddl);
  const keyspaces = new Map<string, string>();
  const next = [...tables.values()].map((table) => truncated(table, isRestarted, ddl, keyspaces));
  for (const table of next) {
    const foreign = (table.foreign ?? []).map((one) => ({
      ...one,
      parentKeyspace: keyspaces.get(one.parentKeyspace) ?? one.parentKeyspace,
    }));
    putTable(tables.get(table.name), { ...table, foreign }, ddl.changes);
  }
}

/**
 * Returns the table's definition with new, empty keyspaces. The old ones are dropped.
 * @param keyspaces - receives the new name, by old name, of each row and unique index keyspace, so
 * that foreign keys that refer to them can be updated
 */
function truncated(
  table: VersionedTable,
  isRestarted: boolean,
  ddl: DdlContext,
  keyspaces: Map<string, string>,
): TableDefinition {
  const { newKeyspace } = ddl;
  const keyspace = newKeyspace("t");
  keyspaces.set(table.keyspace, keyspace);
  const withStorageName = <I extends TableIndex>(index: I, at: number): I => ({
    ...index,
    storageName: `${keyspace}_${at}`,
  });
  const unique = table.unique.map((one, at) => {
    const own = newKeyspace("u");
    keyspaces.set(one.keyspace, own);
    return { ...withStorageName(one, at + 2), keyspace: own };
  });
  return {
    ...table,
    keyspace,
    primary: table.primary && withStorageName(table.primary, 1),
    unique,
    indexes: table.indexes.map((one, at) => withStorageName(one, at + 2 + unique.length)),
    foreign: (table.foreign ?? []).map((one) => ({ ...one, keyspace: newKeyspace("u") })),
    columns: isRestarted ? restartOwnedSequences(table, ddl) : table.columns,
  };
}
