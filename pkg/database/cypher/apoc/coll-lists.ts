/** The functions and procedures of `apoc.coll` that rearrange a list by position. */

import { float, isList, toNumber, typeName, type Value } from "../../../storage/values/index.ts";
import { ListBuilder } from "../executor/memory.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import type { Procedure } from "../procedure.ts";
import { ANY, LIST } from "../types.ts";
import { equalTo } from "./coll-sets.ts";
import { truncated } from "./coll-statistics.ts";
import { badArgument } from "./config.ts";
import { apocFunction, apocProcedure, type List, volatile } from "./define.ts";

const zip = (left: List, right: List): List => left.map((item, at) => [item, right[at] ?? null]);

const pairs = (list: List, offset: number): List =>
  list.map((item, at) => [item, list[at + offset] ?? null]);

function partition(list: List | null, size: number): List {
  if (size < 1) throw badArgument("batchSize must be positive");
  const length = Math.ceil((list?.length ?? 0) / size);
  return Array.from({ length }, (_, at) => (list as List).slice(at * size, (at + 1) * size));
}

function split(list: List, separator: Value): List {
  const isSeparator = equalTo(separator);
  const parts: Value[][] = [[]];
  for (const item of list) {
    if (isSeparator(item)) parts.push([]);
    else parts.at(-1)?.push(item);
  }
  return parts.filter((part) => part.length > 0);
}

/** An invalid position leaves the list as it is. */
const spliced = (list: List, index: number, removed: number, added: List): List =>
  index < 0 || index > list.length
    ? list
    : [...list.slice(0, index), ...added, ...list.slice(index + removed)];

function flatten(list: List, depth: number, run: ExecutionState): List {
  const items = new ListBuilder(run.memory);
  const add = (item: Value, level: number): void => {
    run.step();
    if (isList(item) && level <= depth) for (const inner of item) add(inner, level + 1);
    else items.add(item);
  };
  add(list, 0);
  return items.finish();
}

/** In colexicographic order, as in APOC. */
function combinations(list: List, least: number, most: number, run: ExecutionState): List {
  const found = new ListBuilder(run.memory);
  const choose = (count: number, below: number, chosen: List): void => {
    run.step();
    if (count === 0) found.add(chosen);
    for (let last = count - 1; count > 0 && last < below; last += 1)
      choose(count - 1, last, [list[last] as Value, ...chosen]);
  };
  if (least < 1 || most > list.length) return [];
  for (let count = least; count <= most; count += 1) choose(count, list.length, []);
  return found.finish();
}

export function randomItems<T>(
  list: readonly T[],
  count: number,
  repeats: boolean,
  run: ExecutionState,
): T[] {
  const length = Math.max(0, repeats && list.length > 0 ? count : Math.min(count, list.length));
  run.memory.checkList(length);
  const rest = [...list];
  return Array.from({ length }, () => {
    run.step();
    const at = Math.floor(run.context.random() * rest.length);
    const item = rest[at] as T;
    if (repeats) return item;
    rest[at] = rest.at(-1) as T;
    rest.pop();
    return item;
  });
}

const AT = { coll: "LIST", index: "INTEGER" } as const;
const PARTS = { coll: "LIST?", batchSize: "INTEGER" } as const;
const OFFSET = { coll: "LIST", offset: "INTEGER" } as const;
const TWO = { list1: "LIST", list2: "LIST" } as const;
const ZIPS = "Pairs of the items at the same position.";
const PARTITIONS = "Consecutive sublists of a size.";
const PAIRS = "Each item with the one at an offset.";

export const LIST_FUNCTIONS: readonly FunctionDefinition[] = [
  apocFunction("coll.zip", ZIPS, TWO, LIST, ({ list1, list2 }) =>
    list2.length === 0 ? [] : zip(list1, list2),
  ),
  apocFunction(
    "coll.pairs",
    "Each item with the next, or null.",
    { list: "LIST" },
    LIST,
    ({ list }) => (list.length < 2 ? [] : pairs(list, 1)),
  ),
  apocFunction(
    "coll.pairsMin",
    "Each pair of adjacent items.",
    { list: "LIST" },
    LIST,
    ({ list }) => pairs(list, 1).slice(0, -1),
  ),
  apocFunction("coll.pairWithOffset", PAIRS, OFFSET, LIST, ({ coll, offset }) =>
    pairs(coll, offset),
  ),
  apocFunction("coll.partition", PARTITIONS, PARTS, LIST, ({ coll, batchSize }) =>
    partition(coll, batchSize),
  ),
  apocFunction(
    "coll.set",
    "A list with one item replaced.",
    { ...AT, value: "ANY?" },
    LIST,
    ({ coll, index, value }) =>
      value === null || index === coll.length ? coll : spliced(coll, index, 1, [value]),
  ),
  apocFunction(
    "coll.insert",
    "A list with a value inserted.",
    { ...AT, value: "ANY?" },
    LIST,
    ({ coll, index, value }) => spliced(coll, index, 0, value === null ? [] : [value]),
  ),
  apocFunction(
    "coll.insertAll",
    "A list with values inserted.",
    { ...AT, values: "LIST?" },
    LIST,
    ({ coll, index, values }) => spliced(coll, index, 0, values ?? []),
  ),
  apocFunction(
    "coll.remove",
    "A list without a range of items.",
    { ...AT, length: ["INTEGER", 1] },
    LIST,
    ({ coll, index, length }) => spliced(coll, index, Math.max(0, length), []),
  ),
  apocFunction(
    "coll.flatten",
    "A list with one or all levels of nesting removed.",
    { coll: "LIST?", recursive: ["BOOLEAN", false] },
    LIST,
    ({ coll, recursive }, run) => flatten(coll ?? [], recursive ? Infinity : 1, run),
  ),
  apocFunction(
    "coll.fill",
    "A list that repeats one item.",
    { item: "ANY?", count: "INTEGER" },
    LIST,
    ({ item, count }, run) => {
      if (count < 0) throw badArgument("count must not be negative");
      run.memory.checkList(count);
      return new Array<Value>(count).fill(item);
    },
  ),
  apocFunction(
    "coll.combinations",
    "The combinations of some sizes.",
    { coll: "LIST?", minSelect: "INTEGER", maxSelect: ["INTEGER", -1] },
    LIST,
    ({ coll, minSelect, maxSelect }, run) =>
      combinations(coll ?? [], minSelect, maxSelect === -1 ? minSelect : maxSelect, run),
  ),
  ...[
    apocFunction(
      "coll.shuffle",
      "A list in random order.",
      { coll: "LIST?" },
      LIST,
      ({ coll }, run) => randomItems(coll ?? [], Infinity, false, run),
    ),
    apocFunction(
      "coll.randomItem",
      "A random item.",
      { coll: "LIST" },
      ANY,
      ({ coll }, run) => coll[Math.floor(run.context.random() * coll.length)] ?? null,
    ),
    apocFunction(
      "coll.randomItems",
      "A random sample.",
      { coll: "LIST?", itemCount: "INTEGER", allowRepick: ["BOOLEAN", false] },
      LIST,
      ({ coll, itemCount, allowRepick }, run) =>
        randomItems(coll ?? [], itemCount, allowRepick, run),
    ),
  ].map(volatile),
];

const ELEMENTS_MAX = 10;
/** `apoc.coll.elements` has ten columns of each type, such as `_1s` to `_10s`. */
const ELEMENT_COLUMNS = Object.entries({
  "": "ANY",
  s: "STRING",
  i: "INTEGER",
  f: "FLOAT",
  b: "BOOLEAN",
  l: "LIST",
  m: "MAP",
  n: "NODE",
  r: "RELATIONSHIP",
  p: "PATH",
}).flatMap(([suffix, type]) =>
  Array.from({ length: ELEMENTS_MAX }, (_, at) => ({ name: `_${at + 1}${suffix}`, type, at })),
);

function asType(value: Value, type: string): Value {
  const own = typeName(value);
  if (own === "INTEGER" && type === "FLOAT") return float(Number(value));
  if (own === "FLOAT" && type === "INTEGER") return truncated(toNumber(value as number));
  return type === "ANY" || type === own ? value : null;
}

const VALUE = { value: "LIST<ANY>" };
const rowsOf = (values: List): List[] => values.map((value) => [value]);

export const LIST_PROCEDURES: readonly Procedure[] = [
  apocProcedure("coll.zipToRows", ZIPS, TWO, VALUE, ({ list1, list2 }) =>
    rowsOf(zip(list1, list2)),
  ),
  apocProcedure("coll.partition", PARTITIONS, PARTS, VALUE, ({ coll, batchSize }) =>
    rowsOf(partition(coll, batchSize)),
  ),
  apocProcedure("coll.pairWithOffset", PAIRS, OFFSET, VALUE, ({ coll, offset }) =>
    rowsOf(pairs(coll, offset)),
  ),
  apocProcedure(
    "coll.split",
    "The sublists between the occurrences of a value.",
    { coll: "LIST?", value: "ANY?" },
    VALUE,
    ({ coll, value }) => rowsOf(split(coll ?? [], value)),
  ),
  apocProcedure(
    "coll.elements",
    "Up to ten items, as columns.",
    { coll: "LIST", limit: ["INTEGER", -1], offset: ["INTEGER", 0] },
    {
      ...Object.fromEntries(ELEMENT_COLUMNS.map(({ name, type }) => [name, type])),
      elements: "INTEGER",
    },
    ({ coll, limit, offset }) => {
      if (offset < 0) throw badArgument("offset must not be negative");
      const items = coll.slice(
        offset,
        offset + Math.min(limit < 0 ? Infinity : limit, ELEMENTS_MAX),
      );
      return [
        [...ELEMENT_COLUMNS.map(({ type, at }) => asType(items[at] ?? null, type)), items.length],
      ];
    },
  ),
];
