/** The arithmetic operators of the date, time and interval types. */
import { SqlError } from "../errors.ts";
import { type SqlType, typeInfo } from "../types/types.ts";
import { type CastContext, cast } from "./casts.ts";
import { distance } from "./coercion.ts";
import { parseTemplate } from "./template.ts";
import type { Typed } from "./typed.ts";

/** Among equally good operators the first wins. Those of `+` and `*` also take swapped operands. */
const DEFINITIONS = `
time + interval time = _add_to_time($1, $2)
date + int4 date = _add_days($1, $2)
date - int4 date = _add_days($1, - $2)
date - date int4 = _subtract_dates($1, $2)
date + time timestamp = _add_to_timestamp(_date_to_timestamp($1), _time_to_interval($2))
date + interval timestamp = _add_to_timestamp(_date_to_timestamp($1), $2)
date - interval timestamp = _add_to_timestamp(_date_to_timestamp($1), _negate_interval($2))
time - interval time = _add_to_time($1, _negate_interval($2))
time - time interval = _time_to_interval($1 - $2)
timestamp + interval timestamp = _add_to_timestamp($1, $2)
timestamp - interval timestamp = _add_to_timestamp($1, _negate_interval($2))
timestamp - timestamp interval = _subtract_timestamps($1, $2)
timestamptz + interval timestamptz = _add_to_timestamptz($1, $2)
timestamptz - interval timestamptz = _add_to_timestamptz($1, _negate_interval($2))
timestamptz - timestamptz interval = _subtract_timestamps($1, $2)
interval + interval interval = _add_intervals($1, $2)
interval - interval interval = _subtract_intervals($1, $2)
interval * float8 interval = _multiply_interval($1, $2)
interval / float8 interval = _divide_interval($1, $2)
`;

const OPERATORS = [...DEFINITIONS.matchAll(/^(\w+) (.) (\w+) (\w+) = (.+)$/gm)].flatMap((line) => {
  const [left, symbol, right, result] = line.slice(1) as [SqlType, string, SqlType, SqlType];
  const template = parseTemplate(line[5] as string);
  const operator = { symbol, left, right, result, template, isSwapped: false };
  if (!"+*".includes(symbol) || left === right) return [operator];
  return [operator, { ...operator, left: right, right: left, isSwapped: true }];
});

export const isTemporal = (type: SqlType): boolean =>
  /^(date|time|timestamp|timestamptz|interval)$/.test(type);

const ENDS_IN_UNIT = /^[^:/]*\d\s*[a-z]+(\s+ago)?\s*$/i;

/**
 * The type of an untyped operand: that of the other operand if there is such an operator. A literal
 * that ends in a unit is an interval, although PostgreSQL rejects `now() - '1 day'`.
 */
function assumedType({ type, text }: Typed, other: SqlType, symbol: string): SqlType {
  if (type !== "unknown") return type;
  if ("+-".includes(symbol) && !/^\s*\d{4}-\d/.test(text ?? "") && ENDS_IN_UNIT.test(text ?? ""))
    return "interval";
  const isClosed = OPERATORS.some(
    (one) => one.symbol === symbol && one.left === other && one.right === other,
  );
  return isClosed ? other : type;
}

/** As in PostgreSQL, the operator with the most operands that need no cast is the best. */
function costOf(from: SqlType, to: SqlType): number {
  if (from === to) return 0;
  return distance(from, to) === undefined ? Number.POSITIVE_INFINITY : 1;
}

/**
 * @returns undefined if the types have no such operator
 * @throws SqlError `42725` if several operators fit equally well
 */
export function temporalArithmetic(
  left: Typed,
  right: Typed,
  context: CastContext,
  symbol: string,
): Typed | undefined {
  const [a, b] = [assumedType(left, right.type, symbol), assumedType(right, left.type, symbol)];
  const [best, second] = OPERATORS.filter((one) => one.symbol === symbol)
    .map((one) => ({ ...one, cost: costOf(a, one.left) + costOf(b, one.right) }))
    .filter(({ cost }) => Number.isFinite(cost))
    .sort((x, y) => x.cost - y.cost);
  if (best === undefined) return undefined;
  // PostgreSQL prefers an interval beside a time only if the other operand is untyped.
  const isTimePlusUnknown = [a, b].includes("time") && [a, b].includes("unknown");
  if (second?.cost === best.cost && !isTimePlusUnknown) {
    const [first, last] = [a, b].map((one) =>
      one === "unknown" ? one : typeInfo(one).displayName,
    );
    throw new SqlError("42725", `operator is not unique: ${first} ${symbol} ${last}`, {
      hint: "add casts",
    });
  }
  const operands = [cast(left, best.left, context).sql, cast(right, best.right, context).sql];
  return {
    sql: best.template(best.isSwapped ? operands.reverse() : operands, {}),
    type: best.result,
  };
}
