import type { TableDefinition, UniqueIndex } from "../tables/definition.ts";
import { withReferrer } from "./constraints.ts";
import { currentTable, type DdlContext, dependentObjects } from "./context.ts";
import { putTable } from "./put-table.ts";

/**
 * Records the table in the definition of each table that its foreign keys reference, so that writes
 * to those tables enforce the foreign keys.
 */
export function registerReferences(table: TableDefinition, ddl: DdlContext): void {
  for (const { parent } of table.foreign ?? []) {
    if (parent === table.name) continue;
    const before = currentTable(parent, ddl);
    putTable(before, { ...before, referencedBy: withReferrer(before, table.name) }, ddl.changes);
  }
}

/** Unregisters the table from each table that it references, except those being dropped. */
export function unregisterReferences(
  table: TableDefinition,
  dropped: ReadonlySet<string>,
  ddl: DdlContext,
): void {
  for (const { parent } of table.foreign ?? []) {
    if (dropped.has(parent) || parent === table.name) continue;
    const before = currentTable(parent, ddl);
    const referencedBy = (before.referencedBy ?? []).filter((name) => name !== table.name);
    putTable(before, { ...before, referencedBy }, ddl.changes);
  }
}

/**
 * Drops the foreign keys that depend on a primary key or unique index of the table.
 * @returns the table without its own such keys, and with its list of referencing tables updated
 * @throws SqlError `2BP01` if there is one and CASCADE was not given
 */
export function withoutReferencesTo(
  table: TableDefinition,
  index: Pick<UniqueIndex, "name" | "keyspace">,
  isCascade: boolean,
  ddl: DdlContext,
): TableDefinition {
  let result = table;
  for (const name of table.referencedBy ?? []) {
    const child = name === table.name ? result : currentTable(name, ddl);
    const foreign = (child.foreign ?? []).filter((key) => key.parentKeyspace !== index.keyspace);
    if (foreign.length === (child.foreign ?? []).length) continue;
    if (!isCascade) throw dependentObjects(index.name, `a foreign key of table ${name}`);
    if (name === table.name) result = { ...result, foreign };
    else putTable(child, { ...child, foreign }, ddl.changes);
    if (!foreign.some(({ parent }) => parent === table.name))
      result = {
        ...result,
        referencedBy: (result.referencedBy ?? []).filter((one) => one !== name),
      };
  }
  return result;
}
