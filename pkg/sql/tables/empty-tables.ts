import { SqlError } from "../errors.js";
import type { KnownTable, TableDefinition, TableIndex } from "./definition.js";
import type { DefinitionWorld } from "./definition-world.js";
import { putTable } from "./put-table.js";

/**
 * TRUNCATE.
 * @throws SqlError `0A000` if a table that is not truncated references one that is
 */
export function emptyTables(
  named: readonly KnownTable[],
  { isCascade, isRestarted }: { readonly isCascade: boolean; readonly isRestarted: boolean },
  world: DefinitionWorld,
): void {
  const tables = new Map(named.map((table) => [table.name, table]));
  // With CASCADE the map grows during the iteration, so added tables are checked too.
  for (const table of tables.values())
    for (const name of table.referredBy ?? []) {
      const child = world.tables.find((one) => one.name === name);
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
  const spaces = new Map<string, string>();
  const next = [...tables.values()].map((table) => emptied(table, isRestarted, world, spaces));
  for (const table of next) {
    const foreign = (table.foreign ?? []).map((one) => ({
      ...one,
      target: spaces.get(one.target) ?? one.target,
    }));
    putTable(tables.get(table.name), { ...table, foreign }, world.changes);
  }
}

/**
 * Truncates a table by giving it new keyspaces; the old ones are dropped.
 * @param spaces - receives the new name of each referenceable keyspace, by its old name
 */
function emptied(
  table: KnownTable,
  isRestarted: boolean,
  { newSpace }: DefinitionWorld,
  spaces: Map<string, string>,
): TableDefinition {
  const space = newSpace("t");
  spaces.set(table.space, space);
  const moved = <I extends TableIndex>(index: I, at: number): I => ({
    ...index,
    lookUp: `${space}_${at}`,
  });
  const unique = table.unique.map((one, at) => {
    const own = newSpace("u");
    spaces.set(one.space, own);
    return { ...moved(one, at + 2), space: own };
  });
  return {
    ...table,
    space,
    primary: table.primary && moved(table.primary, 1),
    unique,
    indexes: table.indexes.map((one, at) => moved(one, at + 2 + unique.length)),
    foreign: (table.foreign ?? []).map((one) => ({ ...one, space: newSpace("u") })),
    columns: table.columns.map((column) =>
      isRestarted && column.sequence !== undefined
        ? { ...column, sequence: newSpace("t") }
        : column,
    ),
  };
}
