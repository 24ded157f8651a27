/**
 * Splits a SELECT into nested queries, one for each step of SQL's order of evaluation: grouping,
 * window functions, set-returning functions, sorting. A later step sees the results of an earlier one
 * as columns. So it can use them any number of times, also inside generated subqueries, and SQLite
 * computes each once.
 */
import {
  aggregateCall,
  outputNames,
  type SelectClauses,
  type SortKey,
  selectSql,
} from "./clauses.ts";
import {
  columnRef,
  hasTrait,
  integerOf,
  isSameSql,
  literal,
  rewrite,
  type Sql,
  sql,
  TRAIT,
  tableOfColumn,
  verbatim,
} from "./tree.ts";
import { isVolatile, unflattened } from "./volatile.ts";
import { unpropagated, watchOf } from "./watch.ts";

/** A source of rows, with the expressions that remain to be evaluated for each. */
export interface Block {
  readonly from: Sql | undefined;
  readonly where: readonly Sql[];
  /** One column of each FROM item. */
  readonly anchors: readonly Sql[];
  readonly outputs: readonly Sql[];
  readonly order: readonly SortKey[];
  readonly group: readonly Sql[];
  readonly having: readonly Sql[];
  readonly distinctOn: readonly Sql[];
}

export function mapTerms(block: Block, map: (term: Sql) => Sql): Block {
  return {
    ...block,
    outputs: block.outputs.map(map),
    order: block.order.map((key) => ({ ...key, sql: map(key.sql) })),
    group: block.group.map(map),
    having: block.having.map(map),
    distinctOn: block.distinctOn.map(map),
  };
}

export const termsOf = ({ outputs, order, distinctOn }: Block): readonly Sql[] => [
  ...outputs,
  ...order.map((key) => key.sql),
  ...distinctOn,
];

/**
 * Turns the block's source into a subquery, which computes the selected nodes and passes on the
 * columns that the other nodes need.
 * @param complete - adds clauses to the subquery
 */
function nested(
  block: Block,
  alias: string,
  isMoved: (node: Sql) => boolean,
  complete = (clauses: SelectClauses): Sql => unflattened(selectSql(clauses)),
): Block {
  const tables = block.anchors.map(tableOfColumn);
  const outputs: Sql[] = [];
  const lift = (node: Sql): Sql | undefined => {
    const isColumn = node.kind === "column" && tables.includes(tableOfColumn(node));
    if (!isColumn && !isMoved(node)) return undefined;
    const known = isVolatile(node)
      ? outputs.indexOf(node)
      : outputs.findIndex((one) => isSameSql(one, node));
    return columnRef(alias, `c${known < 0 ? outputs.push(node) : known + 1}`);
  };
  const outer = mapTerms(block, (term) => rewrite(term, lift));
  const inner = complete({ outputs, from: block.from, where: block.where });
  const from = sql`(${inner}) AS ${verbatim(alias)}`;
  const anchor = columnRef(alias, "c1");
  return { ...outer, from, where: [watchOf({ anchor })], anchors: [anchor] };
}

/** Evaluates volatile values once for each row, however many clauses name them. */
export function withFixedValues(block: Block, values: readonly Sql[], alias: () => string): Block {
  const volatile = values.filter(isVolatile);
  if (volatile.length === 0) return block;
  const first = (node: Sql) =>
    volatile.includes(node) ? node : volatile.find((value) => isSameSql(value, node));
  const shared = mapTerms(block, (term) => rewrite(term, first));
  // Outputs that look alike are evaluated separately, unless they repeat a grouping key.
  const outputs = block.group.length > 0 ? shared.outputs : block.outputs;
  return nested({ ...shared, outputs }, alias(), (node) => volatile.includes(node));
}

/** @param owner - marks the aggregates of this query, which may occur in its subqueries */
export function withGrouping(block: Block, owner: symbol, alias: string): Block {
  const isAggregate = (node: Sql) => node.kind === "aggregate" && node.value === owner;
  const group = block.group.map(notPosition);
  // Without GROUP BY, it takes an aggregate to make SQLite form one group.
  const extraOutputs = group.length === 0 ? [aggregateCall("count", [sql`*`])] : [];
  const outer = nested({ ...block, group: [] }, alias, isAggregate, (clauses) =>
    unflattened(selectSql({ ...clauses, extraOutputs, group })),
  );
  return { ...outer, where: [...outer.where, ...outer.having.map(unpropagated)], having: [] };
}

export function withWindows(block: Block, owner: symbol, alias: () => string): Block {
  if (!termsOf(block).some((term) => hasTrait(term, TRAIT.window))) return block;
  return nested(block, alias(), (node) => node.kind === "window" && node.value === owner);
}

/** SQLite would take an integer literal in GROUP BY or ORDER BY for an output position. */
const notPosition = (key: Sql): Sql => {
  const inner = key.kind === "operator" && key.value === "COLLATE" ? key.children[0] : key;
  return integerOf(inner as Sql) === undefined ? key : sql`(${key} + 0)`;
};

export const clausesOf = ({ from, where, outputs, order }: Block): SelectClauses => ({
  from,
  where,
  outputs,
  order: order.map((key) => ({ ...key, sql: notPosition(key.sql) })),
});

/**
 * PostgreSQL evaluates volatile outputs after the sort, for the rows that it skips or returns.
 * SQLite evaluates them before the sort and not for skipped rows, so
 * `SELECT pg_advisory_lock(id) FROM t ORDER BY x LIMIT 1` would lock every row's key.
 */
export function withVolatileOutputsLast(
  block: Block,
  { limit, offset }: Pick<SelectClauses, "limit" | "offset">,
  alias: string,
): Sql {
  const { order = [] } = clausesOf(block);
  const end = { limit: offset === undefined ? limit : undefined, offset: literal(0n) };
  const outer = nested(
    { ...block, order: [] },
    alias,
    () => false,
    (clauses) => selectSql({ ...clauses, order, ...end }),
  );
  const query = selectSql(clausesOf(outer));
  if (offset === undefined) return query;
  const from = sql`(${unflattened(query)})`;
  return selectSql({ outputs: outputNames(block.outputs.length), from, limit, offset });
}
