import { SqlError } from "../errors.js";
import type { CastContext } from "./casts.js";
import { comparable, operate } from "./operators.js";
import type { Typed } from "./typed.js";
import { checkFitsSubquery, evaluatedOnce, isVolatile } from "./volatile.js";
import { watchOf } from "./watch.js";

/** `left operator ANY (items)` or `left operator ALL (items)`. */
export interface Quantified {
  readonly operator: string;
  readonly isAll: boolean;
  readonly left: Typed;
  /** A FROM item with one row per element of the array or subquery. */
  readonly items: string;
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
export function quantifiedSql(quantified: Quantified, context: CastContext): string {
  const { operator, isAll, left, items, item, position } = quantified;
  const negated = NEGATED[operator];
  if (negated === undefined) return elementwise(quantified, context);
  const [a, b] = comparable(operator, left, item, context, position);
  const ofAll = isAll ? operator : negated;
  if (ofAll === "<>") return `(${a} ${isAll ? "NOT IN" : "IN"} (SELECT ${b} FROM ${items}))`;
  if (isVolatile(items)) return elementwise(quantified, context);
  // The left operand stays outside of the subqueries: it may be an aggregate or a window function.
  const bound = `(SELECT ${ofAll.startsWith(">") ? "max" : "min"}(${b}) FROM ${items})`;
  const hasNoNull = `(SELECT iif(count(*) = count(${b}), 1, NULL) FROM ${items})`;
  const differing =
    ofAll === "="
      ? `WHEN (SELECT min(${b}) < max(${b}) FROM ${items}) THEN iif(${a} IS NULL, NULL, 0)`
      : "";
  const all = `CASE WHEN NOT EXISTS (SELECT 1 FROM ${items}) THEN 1 ${differing}
    ELSE (${a} ${ofAll} ${bound}) AND ${hasNoNull} END`;
  return isAll ? all : `(NOT ${all})`;
}

/** IN is three-valued in the same way: ALL means that no result is false, ANY that one is true. */
function elementwise(quantified: Quantified, context: CastContext): string {
  const { operator, isAll, left, items, item, position } = quantified;
  const once = isVolatile(left.sql) ? evaluatedOnce(left) : undefined;
  const { sql, type } = operate(operator, once?.column ?? left, item, context, position);
  if (type !== "bool")
    throw new SqlError("42809", "op ANY/ALL requires operator to yield boolean", { position });
  checkFitsSubquery(left, `before ${operator} ANY or ALL`, position);
  const from = once === undefined ? items : `${once.from} CROSS JOIN ${items}`;
  return `(${isAll ? "0 NOT IN" : "1 IN"} (SELECT ${sql} FROM ${from} WHERE ${watchOf({ anchor: item.sql })}))`;
}
