import { inStoredView, type Relations } from "../compile/relations.js";
import { SqlError, unsupported } from "../errors.js";
import type { AlterAction, Select } from "../parser/ast.js";
import { prepareQuery } from "../prepare.js";
import { primaryKeyOf, type TableDefinition, type VersionedTable } from "../tables/definition.js";
import { tableRelation } from "../tables/relation.js";
import { type DdlContext, dependentObjects } from "./context.js";
import { dropRelations } from "./drop.js";
import { viewRelation } from "./views.js";

/**
 * Rejects an ALTER TABLE action that would break a view, or with CASCADE drops the view. A view is
 * stored as text, so it cannot follow a renamed table or column.
 */
export function checkDependentViews(
  table: TableDefinition,
  step: AlterAction,
  ddl: DdlContext,
): void {
  const { kind, position } = step;
  if (kind === "drop-constraint") checkGroupingViews(table, step, ddl);
  if (
    kind !== "rename" &&
    kind !== "rename-column" &&
    kind !== "set-type" &&
    kind !== "drop-column"
  )
    return;
  const views = ddl.tables.filter(
    (one) =>
      one.view?.dependencies.includes(table.name) &&
      (kind === "rename" || usesColumn(one, table, step.column, ddl)),
  );
  const name = views[0]?.name;
  if (name === undefined) return;
  if (kind !== "drop-column") {
    const change = kind === "set-type" ? "Changing the type of" : "Renaming";
    const what = `${change} a ${kind === "rename" ? "relation" : "column"} that the view ${name} uses`;
    throw unsupported(what, position, "drop the view first");
  }
  if (!step.isCascade)
    throw dependentObjects(`column ${step.column} of table ${table.name}`, `view ${name}`);
  dropRelations(views, true, ddl);
}

/** A view that groups by a primary key may select the other columns of its table. */
function checkGroupingViews(
  table: TableDefinition,
  { name, isCascade }: Extract<AlterAction, { readonly kind: "drop-constraint" }>,
  ddl: DdlContext,
): void {
  if (primaryKeyOf(table)?.name !== name) return;
  const unique = table.unique.filter((one) => one.name !== name);
  const after = { ...table, primary: null, unique };
  const views = ddl.tables.filter(
    (one) => one.view?.dependencies.includes(table.name) && isBrokenBy(one, after, ddl),
  );
  if (views.length > 0 && !isCascade)
    throw dependentObjects(`constraint ${name} on table ${table.name}`, `view ${views[0]?.name}`);
  if (views.length > 0) dropRelations(views, true, ddl);
}

function usesColumn(
  view: VersionedTable,
  table: TableDefinition,
  column: string,
  ddl: DdlContext,
): boolean {
  const columns = table.columns.map((one) => (one.name === column ? { ...one, name: "\0" } : one));
  return isBrokenBy(view, { ...table, columns }, ddl);
}

/** Whether a view's query fails, or lacks an output, with this definition of a table. */
function isBrokenBy(view: VersionedTable, table: TableDefinition, ddl: DdlContext): boolean {
  const find: Relations["find"] = (path, position) => {
    const found = ddl.relations.find(path, position);
    return found.table?.name === table.name ? tableRelation(table, false) : found;
  };
  const select = viewRelation(view).view?.select as Select;
  try {
    const options = { relations: inStoredView({ find }), text: ddl.context.text, types: [] };
    const outputs = prepareQuery({ kind: "select", select }, options)?.columns ?? [];
    return !view.view?.outputs.every((name) => outputs.some((one) => one.name === name));
  } catch (error) {
    if (error instanceof SqlError) return true;
    throw error;
  }
}
