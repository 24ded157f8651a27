import { SqlError } from "../errors.js";
import type { TableDefinition, UniqueIndex } from "../tables/definition.js";
import { withReferrer } from "./constraints.js";
import { constraintContext, type DdlContext } from "./context.js";
import { putTable } from "./put-table.js";

/**
 * Records the table in the definition of each table that its foreign keys reference, so that writes
 * to those tables enforce the foreign keys.
 */
export function registerReferences(table: TableDefinition, ddl: DdlContext): void {
  for (const { parent } of table.foreign ?? []) {
    if (parent === table.name) continue;
    const before = constraintContext(ddl).current(parent, 1);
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
    const before = constraintContext(ddl).current(parent, 1);
    const referencedBy = (before.referencedBy ?? []).filter((name) => name !== table.name);
    putTable(before, { ...before, referencedBy }, ddl.changes);
  }
}

/** @throws SqlError `2BP01` if a foreign key depends on the index */
export function checkUnreferenced(
  index: Pick<UniqueIndex, "name" | "keyspace"> | undefined,
  tables: readonly TableDefinition[],
): void {
  if (index === undefined) return;
  const child = tables.find((one) =>
    one.foreign?.some(({ parentKeyspace }) => parentKeyspace === index.keyspace),
  );
  if (child === undefined) return;
  const message = `cannot drop ${index.name} because a foreign key of table ${child.name} depends on it`;
  throw new SqlError("2BP01", message);
}
