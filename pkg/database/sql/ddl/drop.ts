import { unsupported } from "../errors.ts";
import type { DdlCommand, DropCommand } from "../parser/ast.ts";
import { TABLES, type TableDefinition, type VersionedTable } from "../tables/definition.ts";
import { updateOwnedSequences } from "./column-sequences.ts";
import {
  currentTable,
  type DdlContext,
  dependentObjects,
  findTables,
  undefinedSchema,
} from "./context.ts";
import { putTable } from "./put-table.ts";
import { unregisterReferences } from "./references.ts";
import { removeSequence } from "./sequences.ts";
import { guardRows } from "./table-locks.ts";

/** DROP TABLE and DROP VIEW. */
export function dropTables(command: DropCommand, ddl: DdlContext): void {
  dropRelations(findTables(command, ddl, command.kind === "drop-view"), command.isCascade, ddl);
}

export function dropSchemas(
  { names, ifExists, isCascade, position }: Extract<DdlCommand, { readonly kind: "drop-schema" }>,
  ddl: DdlContext,
): void {
  const schemas = names.flatMap((name) => {
    if (name === "public")
      throw unsupported("DROP SCHEMA public", position, "it holds the views of the graph");
    const known = ddl.schemas.find(({ schema }) => schema === name);
    if (known === undefined && !ifExists) throw undefinedSchema(name, position);
    return known ?? [];
  });
  if (schemas.length === 0) return;
  const isInside = ({ schema }: Pick<TableDefinition, "schema">) =>
    schemas.some((one) => one.schema === schema);
  const tables = ddl.tables.filter(isInside);
  const sequences = ddl.relations.sequences.filter(
    (one) => isInside(one) && one.owner === undefined,
  );
  const [first] = [...tables, ...sequences];
  if (first !== undefined && !isCascade)
    throw dependentObjects(`schema ${first.schema}`, first.name);
  ddl.changes.guardRange(TABLES, "");
  dropRelations(tables, true, ddl);
  for (const sequence of sequences) removeSequence(sequence, true, ddl);
  for (const { name } of schemas) ddl.changes.set(TABLES, name, null);
}

/** The views that depend on these relations, directly or transitively. */
export function dependentViews(
  names: ReadonlySet<string>,
  tables: readonly VersionedTable[],
): readonly VersionedTable[] {
  const views = tables.filter(
    ({ name, view }) => !names.has(name) && view?.dependencies.some((one) => names.has(one)),
  );
  if (views.length === 0) return [];
  return [
    ...views,
    ...dependentViews(new Set([...names, ...views.map(({ name }) => name)]), tables),
  ];
}

/** Drops tables and views with their sequences, and with CASCADE what depends on them. */
export function dropRelations(
  named: readonly VersionedTable[],
  isCascade: boolean,
  ddl: DdlContext,
): void {
  if (named.length === 0) return;
  for (const { name } of named) ddl.changes.lockTable(name, "access exclusive");
  const views = dependentViews(new Set(named.map(({ name }) => name)), ddl.tables);
  if (views.length > 0 && !isCascade)
    throw dependentObjects(`${named[0]?.name}`, `view ${views[0]?.name}`);
  // Fail the commit if any table or view definition changes concurrently: the change could add an
  // object that depends on one being dropped.
  ddl.changes.guardRange(TABLES, "");
  const tables = [...new Set([...named, ...views])];
  const dropped = new Set(tables.map(({ name }) => name));
  for (const table of tables)
    for (const name of (table.referencedBy ?? []).filter((one) => !dropped.has(one))) {
      if (!isCascade)
        throw dependentObjects(`table ${table.name}`, `a foreign key of table ${name}`);
      const before = currentTable(name, ddl);
      const foreign = (before.foreign ?? []).filter(({ parent }) => parent !== table.name);
      putTable(before, { ...before, foreign }, ddl.changes);
    }
  for (const table of tables) {
    guardRows(table, ddl);
    unregisterReferences(table, dropped, ddl);
    putTable(table, undefined, ddl.changes);
  }
  for (const table of tables) updateOwnedSequences(table, undefined, isCascade, ddl);
}
