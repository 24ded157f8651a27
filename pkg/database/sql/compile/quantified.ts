import { SqlError } from "../errors.ts";
import type { CastContext } from "./casts.ts";
import { comparable, operate } from "./operators.ts";
import { call, EMPTY, infix, type Sql, sql } from "./tree.ts";
import type { Typed } from "./typed.ts";
import { isVolatile } from "./volatile.ts";
import { watchOf } from "./watch.ts";

/** `left operator ANY (items)` or `left operator ALL (items)`. */
export interface Quantified {
  readonly operator: string;
  readonly isAll: boolean;
  readonly left: Typed;
  /** A FROM item with one row per element of the array or subquery. */
  readonly items: Sql;
  /** The element in a row of `items`. */
  readonly item: Typed;
  readonly position: number;
}

const NEGATED: Readonly<Record<string, string>> = {
  "=": "<>",
  "<>": "=",
  "<": ">=",
  "<=": ">",
  ">": "<=",
  ">=": "<",
};

/** Three-valued: NULL if no element decides the result and the operator gives NULL for one. */
export function quantifiedSql(quantified: Quantified, context: CastContext): Sql {
  const { operator, isAll, left, items, item, position } = quantified;
  const negated = NEGATED[operator];
  if (negated === undefined) return elementwise(quantified, context);
  const [a, b] = comparable(operator, left, item, context, position);
  const ofAll = isAll ? operator : negated;
  if (ofAll === "<>") return infix(a, isAll ? "NOT IN" : "IN", sql`(SELECT ${b} FROM ${items})`);
  if (isVolatile(items)) return elementwise(quantified, context);
  // The subqueries do not depend on the left operand, so SQLite can run them once.
  const bound = sql`(SELECT ${call(ofAll.startsWith(">") ? "max" : "min", b)} FROM ${items})`;
  const hasNoNull = sql`(SELECT iif(count(*) = count(${b}), 1, NULL) FROM ${items})`;
  const differing =
    ofAll === "="
      ? sql`WHEN (SELECT min(${b}) < max(${b}) FROM ${items}) THEN iif(${a} IS NULL, NULL, 0)`
      : EMPTY;
  const all = sql`CASE WHEN NOT EXISTS (SELECT 1 FROM ${items}) THEN 1 ${differing}
    ELSE ${infix(a, ofAll, bound)} AND ${hasNoNull} END`;
  return isAll ? all : sql`(NOT ${all})`;
}

/** IN is three-valued in the same way: ALL means that no result is false, ANY that one is true. */
function elementwise(quantified: Quantified, context: CastContext): Sql {
  const { operator, isAll, left, items, item, position } = quantified;
  const once = { ...left, sql: sql`_left` };
  const isFixed = isVolatile(left.sql);
  const { sql: test, type } = operate(operator, isFixed ? once : left, item, context, position);
  if (type !== "bool")
    throw new SqlError("42809", "op ANY/ALL requires operator to yield boolean", { position });
  const from = isFixed
    ? sql`(SELECT ${left.sql} AS _left LIMIT -1 OFFSET 0) CROSS JOIN ${items}`
    : items;
  const results = sql`(SELECT ${test} FROM ${from} WHERE ${watchOf({ anchor: item.sql })})`;
  return isAll ? infix(0, "NOT IN", results) : infix(1, "IN", results);
}
