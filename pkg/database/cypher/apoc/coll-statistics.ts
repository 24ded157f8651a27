/** The functions of `apoc.coll` that aggregate or sort a list. */

import {
  add,
  compare,
  Float,
  float,
  type Integer,
  integer,
  order,
  toNumber,
  type Value,
  type ValueMap,
} from "../../../storage/values/index.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import { ANY, FLOAT, INTEGER, LIST, NUMBER } from "../types.ts";
import { badArgument, Config } from "./config.ts";
import { apocFunction, type List, NO_ENTRIES, propertiesOf } from "./define.ts";
import { localeOf } from "./value-text.ts";

type Numbers = readonly (Integer | Float)[];

const sum = (numbers: Numbers): number =>
  numbers.reduce<number>((total, one) => total + toNumber(one), 0);

/** Rounds toward zero. */
export function truncated(value: Integer | Float): Integer {
  if (typeof value === "bigint") return value;
  const number = value instanceof Float ? value.value : value;
  if (Number.isFinite(number)) return integer(BigInt(Math.trunc(number)));
  throw badArgument(`${number} cannot be converted to an INTEGER`);
}

/** APOC returns a whole result as an INTEGER, and so does a bare `number`. Zero has no sign. */
const integerIfPossible = (value: number): Value => value + 0;

function deviation(numbers: Numbers, isSample: boolean): Value {
  const mean = sum(numbers) / numbers.length;
  const differences = numbers.map((one) => toNumber(one) - mean);
  const squares = sum(differences.map((one) => one * one)) - sum(differences) ** 2 / numbers.length;
  return integerIfPossible(Math.sqrt(squares / Math.max(1, numbers.length - Number(isSample))));
}

/** An item that cannot be compared with the extreme so far is skipped, as in APOC. */
const extreme = (values: List, sign: number): Value =>
  values.reduce(
    (best, one) => (best === null || sign * (compare(one, best) ?? 0) > 0 ? one : best),
    null,
  );

/** A field sorts in descending order unless it starts with `^`. Null is the smallest value. */
function sortedBy(
  items: List,
  maps: readonly (ValueMap | undefined)[],
  fields: readonly string[],
): List {
  const keys = fields.map((field) =>
    field.startsWith("^") ? ([field.slice(1), 1] as const) : ([field, -1] as const),
  );
  const comparing = (left: number, right: number): number => {
    for (const [key, sign] of keys) {
      const a = maps[left]?.get(key) ?? null;
      const b = maps[right]?.get(key) ?? null;
      const result =
        a === null || b === null ? Number(b === null) - Number(a === null) : order(a, b);
      if (result !== 0) return sign * result;
    }
    return 0;
  };
  return [...items.keys()].sort(comparing).map((at) => items[at] as Value);
}

const NUMBERS = { coll: "LIST<NUMBER>" } as const;

export const STATISTICS_FUNCTIONS: readonly FunctionDefinition[] = [
  apocFunction("coll.sum", "The sum, as a FLOAT.", NUMBERS, FLOAT, ({ coll }) =>
    coll.length === 0 ? null : float(sum(coll)),
  ),
  apocFunction("coll.avg", "The mean.", NUMBERS, FLOAT, ({ coll }) =>
    coll.length === 0 ? null : float(sum(coll) / coll.length),
  ),
  apocFunction("coll.sumLongs", "The sum of the integral parts.", NUMBERS, INTEGER, ({ coll }) =>
    coll.reduce<Value>((total, one) => add(total, truncated(one)), 0),
  ),
  apocFunction(
    "coll.stdev",
    "The standard deviation of a sample or a population.",
    { ...NUMBERS, isBiasCorrected: ["BOOLEAN", true] },
    NUMBER,
    ({ coll, isBiasCorrected }) => (coll.length === 0 ? null : deviation(coll, isBiasCorrected)),
  ),
  apocFunction("coll.runningTotal", "The cumulative sums.", NUMBERS, LIST, ({ coll }) => {
    let total = 0;
    const totals = coll.map((one) => {
      total += toNumber(one);
      return integerIfPossible(total);
    });
    return coll.length === 0 ? null : totals;
  }),
  apocFunction("coll.min", "The smallest item.", { values: "LIST" }, ANY, ({ values }) =>
    extreme(values, -1),
  ),
  apocFunction("coll.max", "The largest item.", { values: "LIST" }, ANY, ({ values }) =>
    extreme(values, 1),
  ),
  apocFunction("coll.sort", "A list in ascending order.", { coll: "LIST?" }, LIST, ({ coll }) =>
    [...(coll ?? [])].sort(order),
  ),
  apocFunction(
    "coll.sortText",
    "Strings in the order of a locale.",
    { coll: "LIST<STRING>?", conf: ["MAP?", NO_ENTRIES] },
    LIST,
    ({ coll, conf }) => {
      const collator = new Intl.Collator(localeOf(new Config(conf, ["locale"]).string("locale")));
      return [...(coll ?? [])].sort(collator.compare);
    },
  ),
  apocFunction(
    "coll.sortNodes",
    "Nodes by a property: descending, or ascending for ^name.",
    { coll: "LIST<NODE>?", prop: "STRING" },
    LIST,
    ({ coll, prop }, run) =>
      sortedBy(coll ?? [], coll?.map((node) => propertiesOf(node, run)) ?? [], [prop]),
  ),
  apocFunction(
    "coll.sortMaps",
    "Maps by a key: descending, or ascending for ^name.",
    { list: "LIST<MAP>?", prop: "STRING" },
    LIST,
    ({ list, prop }) => sortedBy(list ?? [], list ?? [], [prop]),
  ),
  apocFunction(
    "coll.sortMulti",
    "Maps by several keys: descending, or ascending for ^name.",
    {
      coll: "LIST<MAP>",
      orderFields: ["LIST<STRING>?", []],
      limit: ["INTEGER", -1],
      skip: ["INTEGER", 0],
    },
    LIST,
    ({ coll, orderFields, limit, skip }) =>
      sortedBy(coll, coll, orderFields ?? [])
        .slice(Math.max(0, skip))
        .slice(0, limit < 0 ? undefined : limit),
  ),
];
