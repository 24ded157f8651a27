/**
 * The functions of `apoc.coll` that compare items. Items are equal as for DISTINCT, and a result has
 * them in the order of their first occurrence.
 */

import { groupingKey, type Value } from "../../../storage/values/index.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import { BOOLEAN, INTEGER, LIST, MAP } from "../types.ts";
import { apocFunction, type List, mapOf, withAlias } from "./define.ts";
import { textOf } from "./value-text.ts";

interface Frequency {
  readonly item: Value;
  count: number;
}

function frequencies(list: List | null): Map<unknown, Frequency> {
  const counts = new Map<unknown, Frequency>();
  for (const item of list ?? []) {
    const key = groupingKey(item);
    const known = counts.get(key);
    if (known === undefined) counts.set(key, { item, count: 1 });
    else known.count += 1;
  }
  return counts;
}

export const distinct = (list: List): List =>
  [...frequencies(list).values()].map(({ item }) => item);

function isIn(list: List | null): (item: Value) => boolean {
  const keys = new Set(list?.map(groupingKey));
  return (item) => keys.has(groupingKey(item));
}

function without(list: List, others: List | null): List {
  const isRemoved = isIn(others);
  return list.filter((item) => !isRemoved(item));
}

/** A search for null finds nothing. */
export function equalTo(value: Value): (item: Value) => boolean {
  const key = groupingKey(value);
  return (item) => item !== null && groupingKey(item) === key;
}

function repeated(list: List | null): List {
  const seen = new Set<unknown>();
  return (list ?? []).filter((item) => seen.size === seen.add(groupingKey(item)).size);
}

const counted = (list: List | null, least: number): List =>
  [...frequencies(list).values()]
    .filter(({ count }) => count >= least)
    .map((one) => mapOf({ ...one }));

function hasSameItems(left: List | null, right: List | null): boolean {
  if (left === null || right === null) return left === right;
  const counts = frequencies(right);
  const matches = ([key, { count }]: [unknown, Frequency]): boolean =>
    counts.get(key)?.count === count;
  return left.length === right.length && [...frequencies(left)].every(matches);
}

const ONE = { coll: "LIST?" } as const;
const SEARCH = { coll: "LIST?", value: "ANY?" } as const;
const TWO = { list1: "LIST?", list2: "LIST?" } as const;

/** If one list is null, the result is the other. */
const combining = (
  name: string,
  description: string,
  combine: (a: List, b: List) => List,
): FunctionDefinition =>
  apocFunction(`coll.${name}`, description, TWO, LIST, ({ list1, list2 }) =>
    list1 === null || list2 === null ? (list1 ?? list2) : combine(list1, list2),
  );

export const SET_FUNCTIONS: readonly FunctionDefinition[] = [
  apocFunction(
    "coll.toSet",
    "The distinct items.",
    ONE,
    LIST,
    ({ coll }) => coll && distinct(coll),
  ),
  combining("union", "The distinct items of both lists.", (a, b) => distinct([...a, ...b])),
  combining("unionAll", "The concatenation of two lists.", (a, b) => [...a, ...b]),
  combining("disjunction", "The distinct items that only one list has.", (a, b) =>
    distinct([...without(a, b), ...without(b, a)]),
  ),
  apocFunction(
    "coll.intersection",
    "The distinct items that both lists have.",
    TWO,
    LIST,
    ({ list1, list2 }) => distinct((list1 ?? []).filter(isIn(list2))),
  ),
  apocFunction(
    "coll.subtract",
    "The distinct items that only the first list has.",
    TWO,
    LIST,
    ({ list1, list2 }) => (list1 && list2 ? distinct(without(list1, list2)) : list1),
  ),
  apocFunction(
    "coll.removeAll",
    "The items that only the first list has.",
    TWO,
    LIST,
    ({ list1, list2 }) => list1 && without(list1, list2),
  ),
  ...withAlias(
    apocFunction(
      "coll.contains",
      "Whether a list has the value.",
      SEARCH,
      BOOLEAN,
      ({ coll, value }) => (coll ?? []).some(equalTo(value)),
    ),
    "coll.containsSorted",
  ),
  ...["containsAll", "containsAllSorted"].map((name) =>
    apocFunction(
      `coll.${name}`,
      "Whether the first list has every item of the second.",
      TWO,
      BOOLEAN,
      ({ list1, list2 }) => {
        if (list1 === null || list2 === null || (list1.length === 0 && name === "containsAll"))
          return false;
        return !list2.includes(null) && list2.every(isIn(list1));
      },
    ),
  ),
  apocFunction(
    "coll.indexOf",
    "The first position of a value, or -1.",
    SEARCH,
    INTEGER,
    ({ coll, value }) => (coll ?? []).findIndex(equalTo(value)),
  ),
  apocFunction(
    "coll.occurrences",
    "How often a value occurs.",
    SEARCH,
    INTEGER,
    ({ coll, value }) => (coll ?? []).filter(equalTo(value)).length,
  ),
  apocFunction(
    "coll.isEqualCollection",
    "Whether two lists differ at most in order.",
    TWO,
    BOOLEAN,
    ({ list1, list2 }) => hasSameItems(list1, list2),
  ),
  apocFunction(
    "coll.containsDuplicates",
    "Whether an item repeats.",
    ONE,
    BOOLEAN,
    ({ coll }) => repeated(coll).length > 0,
  ),
  apocFunction(
    "coll.different",
    "Whether no item repeats.",
    ONE,
    BOOLEAN,
    ({ coll }) => coll !== null && repeated(coll).length === 0,
  ),
  apocFunction("coll.duplicates", "The items that repeat.", ONE, LIST, ({ coll }) =>
    distinct(repeated(coll)),
  ),
  apocFunction(
    "coll.duplicatesWithCount",
    "Each repeated item with its count.",
    ONE,
    LIST,
    ({ coll }) => counted(coll, 2),
  ),
  apocFunction("coll.frequencies", "Each item with its count.", ONE, LIST, ({ coll }) =>
    counted(coll, 1),
  ),
  apocFunction(
    "coll.frequenciesAsMap",
    "The count of each item, by its text.",
    ONE,
    MAP,
    ({ coll }) => {
      const texts = [...frequencies(coll).values()].map(
        ({ item, count }) => [textOf(item), count] as const,
      );
      const counts = new Map<string, number>();
      for (const [text, count] of texts) counts.set(text, (counts.get(text) ?? 0) + count);
      return counts;
    },
  ),
  apocFunction(
    "coll.dropDuplicateNeighbors",
    "A list without consecutive repetitions.",
    { list: "LIST" },
    LIST,
    ({ list }) =>
      list.filter((item, at) => groupingKey(item) !== groupingKey(list[at - 1] ?? null)),
  ),
];
