/**
 * Memory accounting for aggregates that SQLite builds natively. Each input passes through `_input`,
 * which counts it. A companion aggregate, `_group`, claims the count for its group and releases it
 * when the group ends, even if HAVING discards the group.
 */

/** The value loses SQLite's JSON subtype: apply `json()` outside. */
export const meteredInput = (sql: string): string => `_input(${sql})`;

/**
 * `_group` returns NULL. It must follow the aggregate, so that it steps before a subquery in the
 * next row's input can claim this row's count.
 */
export const meteredGroup = (aggregate: string): string => `nullif(${aggregate}, _group(NULL))`;

/** For an aggregate with DISTINCT, whose input is not metered: duplicates occupy no memory. */
export const meteredDistinct = (aggregate: string, input: string, filter: string): string =>
  `nullif(${aggregate}, _group(DISTINCT ${input})${filter})`;

/** For a window function. Inputs count until its next result row. */
export const meteredWindow = (call: string): string => `nullif(${call}, _window_row())`;

/** A JSON array of the values of all rows. */
export const meteredArray = (item: string): string =>
  meteredGroup(`json_group_array(${meteredInput(item)})`);
