import { SqlError } from "../errors.js";
import { referring } from "./constraints.js";
import type { TableDefinition, UniqueIndex } from "./definition.js";
import { type DefinitionWorld, shapeOf } from "./definition-world.js";
import { putTable } from "./put-table.js";

/**
 * Registers the table with each table that it references, so that writes there enforce its foreign
 * keys.
 */
export function referTo(table: TableDefinition, world: DefinitionWorld): void {
  for (const { parent } of table.foreign ?? []) {
    if (parent === table.name) continue;
    const before = shapeOf(world).current(parent, 1);
    putTable(before, { ...before, referredBy: referring(before, table.name) }, world.changes);
  }
}

/** Unregisters the table from each table that it references, except those being dropped. */
export function forget(
  table: TableDefinition,
  dropped: ReadonlySet<string>,
  world: DefinitionWorld,
): void {
  for (const { parent } of table.foreign ?? []) {
    if (dropped.has(parent) || parent === table.name) continue;
    const before = shapeOf(world).current(parent, 1);
    const referredBy = (before.referredBy ?? []).filter((name) => name !== table.name);
    putTable(before, { ...before, referredBy }, world.changes);
  }
}

/** @throws SqlError `2BP01` if a foreign key depends on the index */
export function checkUnreferred(
  index: Pick<UniqueIndex, "name" | "space"> | undefined,
  tables: readonly TableDefinition[],
): void {
  if (index === undefined) return;
  const child = tables.find((one) => one.foreign?.some(({ target }) => target === index.space));
  if (child === undefined) return;
  const message = `cannot drop ${index.name} because a foreign key of table ${child.name} depends on it`;
  throw new SqlError("2BP01", message);
}
