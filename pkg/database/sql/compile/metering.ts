/**
 * Memory accounting for aggregates that SQLite builds natively. Each input passes through `_input`,
 * which counts it. A companion aggregate, `_group`, claims the count for its group and releases it
 * when the group ends, even if HAVING discards the group.
 */

import type { CastContext } from "./casts.ts";
import { aggregateCall, selectSql } from "./clauses.ts";
import { call, countNodes, NULL, type Sql, tableOfColumn } from "./tree.ts";

/** The value loses SQLite's JSON subtype: apply `json()` outside. */
export const meteredInput = (value: Sql): Sql => call("_input", value);

/**
 * `_group` returns NULL. It must follow the aggregate, so that it steps before a subquery in the
 * next row's input can claim this row's count.
 */
export const meteredGroup = (aggregate: Sql): Sql =>
  call("nullif", aggregate, aggregateCall("_group", [NULL]));

/** For an aggregate with DISTINCT, whose input is not metered: duplicates occupy no memory. */
export const meteredDistinct = (aggregate: Sql, input: Sql, filter: Sql | undefined): Sql =>
  call("nullif", aggregate, aggregateCall("_group", [input], { isDistinct: true, filter }));

/** For a window function. Inputs count until its next result row. */
export const meteredWindow = (value: Sql): Sql => call("nullif", value, call("_window_row"));

/** A query with one row: the JSON array of `item` for all rows of `from`. */
export const meteredArray = (item: Sql, from: Sql): Sql =>
  selectSql({
    outputs: [meteredGroup(aggregateCall("json_group_array", [meteredInput(item)]))],
    from,
  });

/** Counts the result of SQLite's `||` on a node with a memory budget. */
export const meteredConcatenation = (value: Sql, { text }: CastContext): Sql =>
  text.metersConcatenation ? call("_concatenated", value) : value;

/** Counts an argument of `concat` or `concat_ws`, before SQLite joins all of them. */
export const meteredOperand = (value: Sql, { text }: CastContext): Sql =>
  text.metersConcatenation ? call("_operand", value) : value;

/**
 * Counts a string column of a recursive term if it can double in each step, which needs two
 * references to one table. A path that grows by one name per step is not slowed down.
 */
export function meteredRecursion(value: Sql): Sql {
  const tables = new Set<string>();
  const repeated = countNodes(value, (node) => {
    if (node.kind !== "column") return false;
    const isRepeated = tables.has(tableOfColumn(node));
    tables.add(tableOfColumn(node));
    return isRepeated;
  });
  return repeated > 0 ? call("_concatenated", value) : value;
}
