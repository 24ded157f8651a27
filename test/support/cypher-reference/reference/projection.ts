/** WITH and RETURN: projection, aggregation, DISTINCT, ORDER BY, SKIP and LIMIT. */

import type { Value } from "../graph.ts";
import type { Aggregate, Paging, Projection } from "../query.ts";
import { type Context, type Row, Undecided } from "./context.ts";
import { evaluate } from "./expressions.ts";
import { add, distinctBy, groupBy, order } from "./values.ts";

interface Projected {
  readonly row: Row;
  /** The variables that ORDER BY can use. */
  readonly sortScope: Row;
}

const valuesOf = (row: Row): Value[] =>
  Object.keys(row)
    .sort()
    .map((name) => row[name]!);

function aggregate(tree: Aggregate, rows: readonly Row[], context: Context): Value {
  const { operand } = tree;
  if (operand === undefined) return BigInt(rows.length);
  const all = rows.map((row) => evaluate(operand, row, context)).filter((value) => value !== null);
  const values: Value[] = tree.distinct ? distinctBy(all, (value) => value) : all;
  switch (tree.name) {
    case "count":
      return BigInt(values.length);
    case "collect":
      return values;
    case "sum":
      return values.reduce(add, 0n);
    case "avg":
      return values.length === 0 ? null : Number(values.reduce(add, 0n)) / values.length;
    case "min":
      return values.toSorted(order)[0] ?? null;
    case "max":
      return values.toSorted(order).at(-1) ?? null;
  }
}

/** The input rows of each output row. */
function groupsOf({ items }: Projection, rows: readonly Row[], context: Context): Row[][] {
  const keys = items.flatMap(({ value }) => (value.kind === "aggregate" ? [] : [value]));
  if (keys.length === items.length) return rows.map((row) => [row]);
  if (keys.length === 0) return [[...rows]];
  return groupBy(rows, (row) => keys.map((key) => evaluate(key, row, context)));
}

function project(tree: Projection, rows: readonly Row[], context: Context): Projected[] {
  const projected = groupsOf(tree, rows, context).map((group) => {
    const row: Record<string, Value> = tree.star ? { ...group[0] } : {};
    for (const { alias, value } of tree.items) {
      row[alias] =
        value.kind === "aggregate"
          ? aggregate(value, group, context)
          : evaluate(value, group[0]!, context);
    }
    return { row, sortScope: { ...group[0], ...row } };
  });
  return tree.distinct ? distinctBy(projected, ({ row }) => valuesOf(row)) : projected;
}

/** Returns the rows before SKIP and LIMIT, as groups of ties in sort order. */
export function sortedTies(tree: Projection, rows: readonly Row[], context: Context): Row[][] {
  const keyed = project(tree, rows, context).map(({ row, sortScope }) => ({
    row,
    keys: tree.orderBy.map(({ key }) => evaluate(key, sortScope, context)),
  }));
  keyed.sort((left, right) => {
    const signs = tree.orderBy.map(
      ({ descending }, at) => order(left.keys[at]!, right.keys[at]!) * (descending ? -1 : 1),
    );
    return signs.find((sign) => sign !== 0) ?? 0;
  });
  return groupBy(keyed, ({ keys }) => keys).map((ties) => ties.map(({ row }) => row));
}

/** Applies SKIP and LIMIT. They must not choose among tied rows that differ. */
export function page(ties: readonly Row[][], { skip = 0, limit = Infinity }: Paging): Row[] {
  let offset = 0;
  return ties.flatMap((group) => {
    const kept = group.filter((_, at) => offset + at >= skip && offset + at < skip + limit);
    offset += group.length;
    const isSplit = kept.length > 0 && kept.length < group.length;
    if (isSplit && groupBy(group, valuesOf).length > 1)
      throw new Undecided("the page splits a tie");
    return kept;
  });
}
