import {
  add,
  DurationValue,
  divide,
  type Float,
  float,
  order,
  toNumber,
  type Value,
} from "../../../storage/values/index.ts";
import { runtimeError } from "../errors.ts";
import { ANY, FLOAT, INTEGER, LIST, type StaticType } from "../types.ts";
import type { FunctionDefinition } from "./definition.ts";

/** The state of an aggregate function for one group. It receives only non-null values. */
export interface Aggregate {
  add(value: Value): void;
  result(): Value;
}

type Numeric = number | bigint | Float;

class Count implements Aggregate {
  #count = 0;
  add(): void {
    this.#count += 1;
  }
  result(): Value {
    return this.#count;
  }
}

class Sum implements Aggregate {
  #sum: Value = 0;
  #isEmpty = true;
  add(value: Value): void {
    this.#sum = this.#isEmpty ? value : add(this.#sum, value);
    this.#isEmpty = false;
  }
  result(): Value {
    return this.#sum;
  }
}

class Average implements Aggregate {
  #sum: Value = null;
  #count = 0;
  add(value: Value): void {
    const part = value instanceof DurationValue ? value : float(toNumber(value as Numeric));
    this.#sum = this.#sum === null ? part : add(this.#sum, part);
    this.#count += 1;
  }
  result(): Value {
    return this.#sum === null ? null : divide(this.#sum, this.#count);
  }
}

class Extreme implements Aggregate {
  readonly sign: 1 | -1;
  #found: Value = null;
  constructor(sign: 1 | -1) {
    this.sign = sign;
  }
  add(value: Value): void {
    if (this.#found === null || order(value, this.#found) * this.sign > 0) this.#found = value;
  }
  result(): Value {
    return this.#found;
  }
}

class Collect implements Aggregate {
  readonly #values: Value[] = [];
  add(value: Value): void {
    this.#values.push(value);
  }
  result(): Value {
    return this.#values;
  }
}

/**
 * Computes the standard deviation by Welford's algorithm, which is numerically stable for large
 * values with a small variance.
 */
class Deviation implements Aggregate {
  readonly isSample: boolean;
  #count = 0;
  #mean = 0;
  #squares = 0;
  constructor(isSample: boolean) {
    this.isSample = isSample;
  }
  add(value: Value): void {
    const number = toNumber(value as Numeric);
    this.#count += 1;
    const distance = number - this.#mean;
    this.#mean += distance / this.#count;
    this.#squares += distance * (number - this.#mean);
  }
  result(): Value {
    const freedom = this.isSample ? this.#count - 1 : this.#count;
    return float(freedom < 1 ? 0 : Math.sqrt(this.#squares / freedom));
  }
}

class Percentile implements Aggregate {
  readonly share: number;
  readonly isContinuous: boolean;
  readonly #values: Value[] = [];
  constructor(share: number, isContinuous: boolean) {
    this.share = share;
    this.isContinuous = isContinuous;
    if (share >= 0 && share <= 1) return;
    const message = `The percentile must be between 0.0 and 1.0, not ${share}`;
    throw runtimeError("ArgumentError", "NumberOutOfRange", message);
  }
  add(value: Value): void {
    this.#values.push(value);
  }
  result(): Value {
    const sorted = this.#values.sort(order);
    if (sorted.length === 0) return null;
    if (!this.isContinuous) {
      const rank = Math.max(0, Math.ceil(this.share * sorted.length) - 1);
      return sorted[rank] as Value;
    }
    const rank = this.share * (sorted.length - 1);
    const below = toNumber(sorted[Math.floor(rank)] as Numeric);
    const above = toNumber(sorted[Math.ceil(rank)] as Numeric);
    return float(below + (above - below) * (rank - Math.floor(rank)));
  }
}

const AGGREGATES: Readonly<Record<string, (parameter: Value) => Aggregate>> = {
  count: () => new Count(),
  sum: () => new Sum(),
  avg: () => new Average(),
  min: () => new Extreme(-1),
  max: () => new Extreme(1),
  collect: () => new Collect(),
  stdev: () => new Deviation(true),
  stdevp: () => new Deviation(false),
  percentilecont: (share) => new Percentile(toNumber(share as Numeric), true),
  percentiledisc: (share) => new Percentile(toNumber(share as Numeric), false),
};

/**
 * Creates the state of the named aggregate function for one group.
 * @param parameter the function's second argument, which is constant within a group
 */
export function createAggregate(name: string, parameter: Value): Aggregate {
  return (AGGREGATES[name.toLowerCase()] as (parameter: Value) => Aggregate)(parameter);
}

const value = { name: "value" } as const;
const number = { name: "number", kinds: ["number"] } as const;
const amount = { name: "amount", kinds: ["number", "duration"] } as const;

function define(
  name: string,
  description: string,
  parameters: FunctionDefinition["parameters"],
  returns: StaticType,
): FunctionDefinition {
  const call = () => null;
  return {
    name,
    category: "Aggregating",
    description,
    parameters,
    returns,
    aggregating: true,
    call,
  };
}

export const AGGREGATING_FUNCTIONS: readonly FunctionDefinition[] = [
  define("count", "The number of values, or of rows with count(*).", [value], INTEGER),
  define("sum", "The sum of all values.", [amount], ANY),
  define("avg", "The mean of all values.", [amount], ANY),
  define("min", "The least value.", [value], ANY),
  define("max", "The greatest value.", [value], ANY),
  define("collect", "All values as a list.", [value], LIST),
  define("stDev", "The standard deviation of a sample.", [number], FLOAT),
  define("stDevP", "The standard deviation of a population.", [number], FLOAT),
  define(
    "percentileCont",
    "A percentile, interpolated.",
    [number, { ...number, name: "percentile" }],
    FLOAT,
  ),
  define(
    "percentileDisc",
    "The value nearest to a percentile.",
    [number, { ...number, name: "percentile" }],
    ANY,
  ),
];
