/**
 * Determines how a view depends on the columns of a table or of another view. A view is stored as text and compiled at
 * each use, so a change of the columns can bind its names differently, or widen a `*`.
 */
import { printSql } from "../compile/print.ts";
import { inStoredView, type Relations } from "../compile/relations.ts";
import { SelectCompiler } from "../compile/selects.ts";
import { NULL, rewrite } from "../compile/tree.ts";
import { SqlError } from "../errors.ts";
import type { Alias, Expression, Name, Select, SelectCore, Source } from "../parser/ast.ts";
import { nodesOf } from "../parser/walk.ts";
import type { TableDefinition } from "../tables/definition.ts";
import { tableRelation } from "../tables/relation.ts";
import type { DdlContext } from "./context.ts";
import { viewRelation } from "./views.ts";

type RelationSource = Extract<Source, { readonly kind: "relation" }>;
type Node = Expression | Source | Select["body"];

/** An occurrence of the table in a FROM clause of the view. */
export interface TableReference {
  readonly source: RelationSource;
  /** The SELECT whose FROM clause it is in. */
  readonly core: SelectCore;
  /** A `*` in that SELECT's list stands for its columns. */
  readonly isExpanded: boolean;
  /** An alias renames its columns by position, as in `t (a, b)`. */
  readonly isRenamed: boolean;
  /** A function takes its whole row, as in `to_json(t)`. */
  readonly isWholeRow: boolean;
}

export interface ViewAnalysis {
  /** Equal for two definitions of the table if each name of the view binds to the same column. */
  readonly binding: string;
  readonly references: readonly TableReference[];
  /** The result can change if a `*` stands for other columns, as in `SELECT DISTINCT *`. */
  readonly isPositional: boolean;
  /** The result can contain the names that a `*` stands for, as in `to_json(subquery)`. */
  readonly showsStarNames: boolean;
}

/** @returns undefined if the view's query fails, or lacks an output, with this definition */
export function analyzeView(
  view: TableDefinition,
  table: TableDefinition,
  ddl: DdlContext,
): ViewAnalysis | undefined {
  const paths = new Set<readonly Name[]>();
  const find: Relations["find"] = (path, position) => {
    const found = inStoredView(ddl.relations).find(path, position);
    if (found.definition?.name !== table.name) return found;
    paths.add(path);
    return table.view === undefined ? tableRelation(table, false) : viewRelation(table);
  };
  const select = viewRelation(view).view?.select as Select;
  try {
    const { sql, columns } = new SelectCompiler(ddl.context, { find }).select(select, undefined);
    const outputs = (view.view?.outputs ?? []).map((name) =>
      columns.findIndex((one) => one.name === name),
    );
    if (outputs.includes(-1)) return undefined;
    // Column names appear only in literals, such as the keys of a row as JSON.
    const unnamed = rewrite(sql, ({ kind }) => (kind === "literal" ? NULL : undefined));
    return {
      binding: `${outputs} ${printSql(unnamed)}`,
      references: referencesIn(select, paths),
      ...starUses(select),
    };
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

export const withColumnNames = (
  table: TableDefinition,
  nameOf: (name: string) => string,
): TableDefinition => ({
  ...table,
  columns: table.columns.map((column) => ({ ...column, name: nameOf(column.name) })),
});

/** No statement can refer to a name that ends in NUL, but `*` still includes the column. */
export const withUnnamedColumns = (table: TableDefinition, names: readonly string[]) =>
  withColumnNames(table, (name) => (names.includes(name) ? `${name}\0` : name));

/** Whether the view is valid with both definitions, and its names bind to the same columns. */
export function bindsEqually(
  view: TableDefinition,
  [first, second]: readonly [TableDefinition, TableDefinition],
  ddl: DdlContext,
): boolean {
  const binding = analyzeView(view, first, ddl)?.binding;
  return binding !== undefined && binding === analyzeView(view, second, ddl)?.binding;
}

export const namesColumn = (
  view: TableDefinition,
  table: TableDefinition,
  column: string,
  ddl: DdlContext,
): boolean => !bindsEqually(view, [table, withUnnamedColumns(table, [column])], ddl);

const nodesIn = (part: unknown): readonly Node[] => nodesOf(part);

function referencesIn(
  select: Select,
  paths: ReadonlySet<readonly Name[]>,
): readonly TableReference[] {
  const rows = wholeRowsIn(select);
  const within = (core: SelectCore, source: Source, outer: readonly Source[]): TableReference[] => {
    if (source.kind === "join")
      return [source.left, source.right].flatMap((side) => within(core, side, [...outer, source]));
    if (source.kind !== "relation" || !paths.has(source.path)) return [];
    const names = [source.alias?.name ?? source.path.at(-1)?.text];
    names.push(...outer.flatMap(({ alias }) => alias?.name ?? []));
    const isExpanded = core.targets.some(
      ({ value }) =>
        value.kind === "all" && (value.of.length === 0 || names.includes(value.of.at(-1)?.text)),
    );
    const isRenamed = [...outer, source].some(hasColumnAliases);
    const isWholeRow = names.some((name) => rows.includes(name));
    return [{ source, core, isExpanded, isRenamed, isWholeRow }];
  };
  return [...new Set(nodesIn(select))].flatMap((node) =>
    node.kind === "core" ? node.from.flatMap((source) => within(node, source, [])) : [],
  );
}

/** The names that may stand for a whole row in a function's arguments. */
const wholeRowsIn = (select: Select): readonly (string | undefined)[] =>
  nodesOf(select)
    .flatMap((node) => (node.kind === "call" ? (node.arguments ?? []) : []))
    .flatMap((argument) => {
      if (argument.kind === "all") return argument.of.at(-1)?.text;
      return argument.kind === "column" && argument.path.length === 1 ? argument.path[0]?.text : [];
    });

const hasColumnAliases = ({ alias }: Pick<Source, "alias">): boolean =>
  (alias?.columns.length ?? 0) > 0;

const hasStar = (body: Select["body"]): boolean =>
  body.kind === "combined"
    ? hasStar(body.left.body) || hasStar(body.right.body)
    : body.kind === "core" && body.targets.some(({ value }) => value.kind === "all");

/** The query and all the queries in it. */
function selectsIn(part: unknown): readonly Select[] {
  if (typeof part !== "object" || part === null) return [];
  const inner = Object.values(part).flatMap(selectsIn);
  return "body" in part ? [part as Select, ...inner] : inner;
}

function usesPositions({ body, order }: Select): boolean {
  if (body.kind !== "core" || body.distinct === "distinct") return true;
  const keys = [...body.group, ...order.map(({ by }) => by)];
  if (body.distinct !== "all") keys.push(...body.distinct);
  return keys.some(({ kind }) => kind === "number");
}

/** The aliases under which the query reads a subquery or a WITH query that has a `*`. */
function starQueryAliases(root: Select): readonly Alias[] {
  const named = selectsIn(root)
    .flatMap((select) => select.with)
    .flatMap(({ alias, select }) => (hasStar(select.body) ? alias : []));
  const inFrom = nodesIn(root).flatMap((node) => {
    if (node.kind === "select") return (hasStar(node.select.body) && node.alias) || [];
    if (node.kind !== "relation") return [];
    return (named.some(({ name }) => name === node.path[0]?.text) && node.alias) || [];
  });
  return [...named, ...inFrom];
}

function starUses(root: Select): Pick<ViewAnalysis, "isPositional" | "showsStarNames"> {
  const [aliases, rows] = [starQueryAliases(root), wholeRowsIn(root)];
  const showsStarNames = aliases.some(({ name }) => rows.includes(name));
  const isPositional =
    showsStarNames ||
    aliases.some(({ columns }) => columns.length > 0) ||
    selectsIn(root).some((select) => hasStar(select.body) && usesPositions(select));
  return { isPositional, showsStarNames };
}
