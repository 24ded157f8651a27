import { identifier } from "../catalog/deparse.ts";
import { isNamed } from "../compile/scope.ts";
import { unsupported } from "../errors.ts";
import { tokenize } from "../parser/lexer.ts";
import { TABLES, type TableDefinition } from "../tables/definition.ts";
import type { DdlContext } from "./context.ts";
import { putTable } from "./put-table.ts";
import {
  analyzeView,
  bindsEqually,
  namesColumn,
  type TableReference,
  withUnnamedColumns,
} from "./view-analysis.ts";

interface AddedColumns {
  readonly before: TableDefinition;
  readonly after: TableDefinition;
  readonly names: readonly string[];
  readonly position: number;
}

/**
 * Hides added columns from the views whose result they would change, as PostgreSQL hides them from
 * all views. In such a view's text, `t` becomes `(SELECT a, b FROM t) AS t`.
 * @throws SqlError `0A000` for a view that cannot read the table through a subquery
 */
export function pinViewColumns(added: AddedColumns, ddl: DdlContext): void {
  const { before, after, names, position } = added;
  const unnamed = withUnnamedColumns(after, names);
  for (const stored of ddl.tables) {
    const { view, name } = stored;
    if (!view?.dependencies.includes(before.name) || ddl.changes.get(TABLES, name) === null)
      continue;
    const analysis = analyzeView(stored, before, ddl);
    if (analysis === undefined) continue;
    const isRebound = !bindsEqually(stored, [unnamed, after], ddl);
    const affected = analysis.references.filter((one) =>
      isRebound ? !isPinned(one) : one.isRenamed || (one.isExpanded && analysis.isPositional),
    );
    if (affected.length === 0 && !isRebound) continue;
    const kept = after.columns
      .filter((column) => isNamed(column) && !names.includes(column.name))
      .map((column) => column.name);
    const used = kept.filter((column) => namesColumn(stored, before, column, ddl));
    const text = [...affected]
      .sort((a, b) => b.source.position - a.source.position)
      .reduce(
        (result, one) => withSubquery(result, one, one.isExpanded || one.isRenamed ? kept : used),
        view.text,
      );
    const pinned = { ...stored, view: { ...view, text } };
    if (affected.some((one) => one.isWholeRow) || !bindsEqually(pinned, [unnamed, after], ddl))
      throw unsupported(
        `Adding a column that would change the result of the view ${name}`,
        position,
        "drop the view first",
      );
    putTable(stored, pinned, ddl.changes);
  }
}

/** Whether the reference is in a subquery that only lists its columns. */
const isPinned = ({ core }: TableReference): boolean =>
  core.from.length === 1 &&
  core.from[0]?.kind === "relation" &&
  core.where === null &&
  core.targets.every(({ value }) => value.kind === "column");

function withSubquery(text: string, { source }: TableReference, columns: readonly string[]) {
  const tokens = tokenize(text).filter(({ position }) => position >= source.position);
  const start = source.position - 1;
  const isOnly = tokens[0]?.kind === "word" && tokens[0].text === "only";
  const count = Number(isOnly) + 2 * source.path.length - 1;
  const end = tokens[count - 1]?.end as number;
  const list = columns.map(identifier).join(", ");
  const alias = source.alias === null ? ` AS ${identifier(source.path.at(-1)?.text ?? "")}` : "";
  const subquery = `(SELECT ${list} FROM ${text.slice(start, end)})${alias}`;
  return `${text.slice(0, start)}${subquery}${text.slice(end)}`;
}
