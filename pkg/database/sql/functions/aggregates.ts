import type { Decimal } from "decimal.js";
import { SqlError } from "../errors.ts";
import type { StatementMemory } from "../statement-memory.ts";
import type { Cell } from "../types/arrays.ts";
import {
  divide,
  Exact,
  type Numeric,
  product,
  quotient,
  quotientScale,
  toCell,
  toNumeric,
} from "../types/decimal.ts";
import { rootAtScale } from "../types/decimal-math.ts";
import { addIntervals, divideInterval, packInterval, unpackInterval } from "../types/interval.ts";
import { floatCell } from "../types/numbers.ts";
import { INFINITY, NAN, NEGATIVE_INFINITY, ZERO } from "../types/numeric.ts";
import { arrayKey, elementKey } from "../types/sort-key.ts";
import { elementOf, isArray, type SqlType } from "../types/types.ts";
import { floatOverflow } from "./floats.ts";
import type { Aggregate } from "./function.ts";
import { groupMeter } from "./metering.ts";

/** The sums of `numeric` or integer inputs. Removing an input from a window frame is exact. */
interface ExactSums {
  count: number;
  sum: Decimal;
  squares: Decimal;
  /** The number of inputs with each display scale, and of NaNs and infinities by their cells. */
  readonly tally: Map<number | string, number>;
}

function exactAggregate(
  hasSquares: boolean,
  finish: (sums: ExactSums, sum: Numeric) => Cell,
): Aggregate<ExactSums> {
  const change = (sign: 1 | -1) => (sums: ExactSums, cell: Cell) => {
    if (cell === null) return sums;
    const { value, scale } =
      typeof cell === "string" ? toNumeric(cell) : { value: new Exact(String(cell)), scale: 0 };
    const kind = value.isFinite() ? scale : (cell as string);
    const count = (sums.tally.get(kind) ?? 0) + sign;
    if (count === 0) sums.tally.delete(kind);
    else sums.tally.set(kind, count);
    sums.count += sign;
    if (!value.isFinite()) return sums;
    sums.sum = sign > 0 ? sums.sum.plus(value) : sums.sum.minus(value);
    if (hasSquares) sums.squares = sums.squares.plus(product(value, value).times(sign));
    return sums;
  };
  return {
    start: () => ({ count: 0, sum: new Exact(0), squares: new Exact(0), tally: new Map() }),
    step: change(1),
    inverse: change(-1),
    result: (sums) => (sums.count === 0 ? null : finish(sums, totalOf(sums))),
  };
}

function totalOf({ sum, tally }: ExactSums): Numeric {
  const special = [NAN, INFINITY, NEGATIVE_INFINITY].filter((cell) => tally.has(cell));
  if (special.length > 0) return toNumeric(special.length > 1 ? NAN : (special[0] as string));
  return { value: sum, scale: Math.max(...(tally.keys() as Iterable<number>)) };
}

/** @param correction - 1 for a sample, 0 for a population */
const exactVariance = (correction: number, isRoot: boolean) =>
  exactAggregate(true, ({ count, squares }, { value: sum, scale }) => {
    if (count <= correction) return null;
    if (!sum.isFinite()) return NAN;
    const dividend = { value: squares.times(count).minus(product(sum, sum)), scale: 2 * scale };
    if (dividend.value.isZero()) return ZERO;
    const divisor = { value: new Exact(count).times(count - correction), scale: 0 };
    const result = quotientScale(dividend, divisor);
    const variance = quotient(dividend.value, divisor.value, result);
    return isRoot ? rootAtScale(variance, result) : toCell(variance, result);
  });

/** An aggregate that cannot remove an input. It is not called with NULL. */
interface Fold<State> {
  first(value: never, argument: never): State;
  next(state: State, value: never, argument: never): State;
  result(state: State): Cell;
}

function folded<State>({ first, next, result }: Fold<State>): Aggregate<State | null> {
  return {
    start: () => null,
    step: (state, value, argument) => {
      if (value === null) return state;
      return state === null
        ? first(value as never, argument as never)
        : next(state, value as never, argument as never);
    },
    result: (state) => (state === null ? null : result(state)),
  };
}

interface Frame<State> {
  readonly inputs: (readonly [Cell, Cell | undefined])[];
  /** The number of inputs that have left the frame. */
  removed: number;
  /** Undefined if it must be computed again. */
  state: State | undefined;
}

const INPUT_BYTES = 96;

/** The window form of an aggregate. As in PostgreSQL, it starts again when its frame loses a row. */
function windowed<State>(
  { start, step, result }: Aggregate<State>,
  memory: StatementMemory,
): Aggregate<Frame<State>> {
  return {
    start: () => ({ inputs: [], removed: 0, state: start() }),
    step: (frame, value, argument) => {
      frame.inputs.push([value, argument]);
      if (frame.inputs.length % 1_024 === 0) memory.checkPeak(INPUT_BYTES * frame.inputs.length);
      if (frame.state !== undefined) frame.state = step(frame.state, value, argument);
      return frame;
    },
    inverse: (frame) => {
      frame.removed += 1;
      frame.state = undefined;
      return frame;
    },
    result: (frame) => {
      if (frame.state === undefined) {
        frame.inputs.splice(0, frame.removed);
        frame.removed = 0;
        frame.state = frame.inputs.reduce(
          (state, [value, argument]) => step(state, value, argument),
          start(),
        );
      }
      return result(frame.state);
    },
  };
}

function addFloats(sum: number, value: number, round: (value: number) => number): number {
  const result = round(sum + value);
  if (Number.isFinite(result) || !Number.isFinite(sum) || !Number.isFinite(value)) return result;
  throw floatOverflow();
}

/** SQLite's own `sum` compensates for rounding errors, and so differs in the last digit. */
const floatSum = (round: (value: number) => number): Fold<number> => ({
  first: Number,
  next: (sum, value) => addFloats(sum, Number(value), round),
  result: floatCell,
});

interface Moments {
  readonly count: number;
  readonly sum: number;
  /** The sum of squared deviations from the mean (the Youngs-Cramer algorithm). */
  readonly squares: number;
}

const floatMoments = (finish: (moments: Moments) => number | null): Fold<Moments> => ({
  first: (value) => ({ count: 1, sum: Number(value), squares: Number(value) * 0 }),
  next: (before, cell) => {
    const value = Number(cell);
    const count = before.count + 1;
    const sum = addFloats(before.sum, value, Number);
    const deviation = value * count - sum;
    const squares = before.squares + (deviation * deviation) / (count * before.count);
    if (Number.isFinite(sum) && !Number.isFinite(squares)) throw floatOverflow();
    return { count, sum, squares: Number.isFinite(sum) ? squares : Number.NaN };
  },
  result: (moments) => {
    const result = finish(moments);
    return result === null ? null : floatCell(result);
  },
});

const floatVariance = (correction: number, finish: (variance: number) => number) =>
  floatMoments(({ count, squares }) =>
    count > correction ? finish(Math.abs(squares) / (count - correction)) : null,
  );

const plusInterval = (sum: string, value: string): string =>
  packInterval(addIntervals(unpackInterval(sum), unpackInterval(value)));

const intervalAverage: Fold<readonly [sum: string, count: number]> = {
  first: (value) => [value, 1],
  next: ([sum, count], value) => [plusInterval(sum, value), count + 1],
  result: ([sum, count]) => packInterval(divideInterval(unpackInterval(sum), count)),
};

/** `min` and `max` of intervals or arrays. Of equal values the last one is kept. */
function extremeByKey(sign: 1 | -1): Fold<readonly [Cell, Uint8Array]> {
  const keyed = (value: string, type: SqlType): readonly [Cell, Uint8Array] => [
    value,
    isArray(type) ? arrayKey(value, elementOf(type)) : Buffer.from(elementKey(value, "interval")),
  ];
  return {
    first: keyed,
    next: (best, value, type) => {
      const other = keyed(value, type);
      return sign * Buffer.compare(other[1], best[1]) >= 0 ? other : best;
    },
    result: ([value]) => value,
  };
}

/** The inputs of an ordered-set aggregate, which arrive in order, and the fraction. */
interface OrderedSet {
  readonly values: Cell[];
  readonly fraction: Cell;
}

const percentile = (
  pick: (values: readonly Cell[], fraction: number) => Cell,
): Fold<OrderedSet> => ({
  first: (value, fraction) => ({ values: [value], fraction }),
  next: (set, value) => {
    set.values.push(value);
    return set;
  },
  result: ({ values, fraction }) => {
    if (fraction === null) return null;
    if (Number(fraction) >= 0 && Number(fraction) <= 1) return pick(values, Number(fraction));
    throw new SqlError("22003", `percentile value ${fraction} is not between 0 and 1`);
  },
});

function interpolated(values: readonly Cell[], fraction: number): Cell {
  const position = fraction * (values.length - 1);
  const [low, high] = [Number(values[Math.floor(position)]), Number(values[Math.ceil(position)])];
  return floatCell(Number.isInteger(position) ? low : low + (position % 1) * (high - low));
}

const simple = <Value extends Cell>(next: (state: Value, value: Value) => Value): Fold<Value> => ({
  first: (value) => value,
  next,
  result: (state) => state,
});

const FOLDS: Readonly<Record<string, Fold<unknown>>> = {
  sum_float4: floatSum(Math.fround),
  sum_float8: floatSum(Number),
  avg_float: floatMoments(({ count, sum }) => sum / count),
  var_samp_float: floatVariance(1, Number),
  var_pop_float: floatVariance(0, Number),
  stddev_samp_float: floatVariance(1, Math.sqrt),
  stddev_pop_float: floatVariance(0, Math.sqrt),
  sum_interval: simple(plusInterval),
  avg_interval: intervalAverage,
  min_by: extremeByKey(-1),
  max_by: extremeByKey(1),
  percentile_cont: percentile(interpolated),
  percentile_disc: percentile(
    (values, fraction) => values[Math.max(Math.ceil(fraction * values.length), 1) - 1] as Cell,
  ),
  bit_and: simple<bigint>((a, b) => a & b),
  bit_or: simple<bigint>((a, b) => a | b),
  bit_xor: simple<bigint>((a, b) => a ^ b),
};

const EXACT: Readonly<Record<string, Aggregate<ExactSums>>> = {
  sum_exact: exactAggregate(false, (_, { value, scale }) => toCell(value, scale)),
  avg_exact: exactAggregate(false, ({ count }, sum) =>
    divide(sum, { value: new Exact(count), scale: 0 }),
  ),
  var_samp_exact: exactVariance(1, false),
  var_pop_exact: exactVariance(0, false),
  stddev_samp_exact: exactVariance(1, true),
  stddev_pop_exact: exactVariance(0, true),
};

/** The name under which an aggregate of this file is called with OVER. */
export const windowName = (name: string): string =>
  Object.hasOwn(FOLDS, name.slice(1)) ? `${name}_over` : name;

export function aggregateFunctions(memory: StatementMemory): Readonly<Record<string, Aggregate>> {
  const all: Record<string, Aggregate<unknown>> = { group: groupMeter(memory), ...EXACT };
  for (const [name, fold] of Object.entries(FOLDS)) {
    all[name] = folded(fold);
    all[`${name}_over`] = windowed(folded(fold), memory);
  }
  return all as Record<string, Aggregate>;
}
