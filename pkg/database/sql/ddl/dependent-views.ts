import { unsupported } from "../errors.ts";
import type { AlterAction } from "../parser/ast.ts";
import { primaryKeyOf, type TableDefinition } from "../tables/definition.ts";
import { type DdlContext, dependentObjects } from "./context.ts";
import { dropRelations } from "./drop.ts";
import { analyzeView, bindsEqually, namesColumn, withColumnNames } from "./view-analysis.ts";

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
      (step.kind === "rename" || usesColumn(one, table, step, ddl)),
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
    (one) =>
      one.view?.dependencies.includes(table.name) && analyzeView(one, after, ddl) === undefined,
  );
  if (views.length > 0 && !isCascade)
    throw dependentObjects(`constraint ${name} on table ${table.name}`, `view ${views[0]?.name}`);
  if (views.length > 0) dropRelations(views, true, ddl);
}

function usesColumn(
  view: TableDefinition,
  table: TableDefinition,
  step: Extract<AlterAction, { readonly kind: "rename-column" | "set-type" | "drop-column" }>,
  ddl: DdlContext,
): boolean {
  const { column, position } = step;
  const exists = (name: string) => table.columns.some((one) => one.name === name);
  // An unknown column, or a new name that is taken, fails later with its own error.
  if (!exists(column) || (step.kind === "rename-column" && exists(step.name))) return false;
  const analysis = analyzeView(view, table, ddl);
  if (analysis === undefined) return true;
  const isExpanded = analysis.references.some((one) => one.isExpanded);
  const renamedTo = (next: string) =>
    withColumnNames(table, (name) => (name === column ? next : name));
  if (step.kind === "rename-column")
    return (
      (isExpanded && analysis.showsStarNames) ||
      !bindsEqually(view, [table, renamedTo(step.name)], ddl)
    );
  if (analysis.references.some(({ isRenamed }) => isRenamed)) {
    const what = `Changing the columns of a table that the view ${view.name} names by position`;
    throw unsupported(what, position, "drop the view first");
  }
  if ((isExpanded && analysis.isPositional) || namesColumn(view, table, column, ddl)) return true;
  // A leading NUL marks a dropped column.
  return analyzeView(view, renamedTo("\0"), ddl) === undefined;
}
