/** `apoc.map` and `apoc.any`. */

import {
  equals,
  groupingKey,
  isList,
  isMap,
  scalarToString,
  type Value,
  type ValueMap,
} from "../../../storage/values/index.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import { ANY, LIST, MAP } from "../types.ts";
import { badArgument, Config } from "./config.ts";
import {
  apocFunction,
  type List,
  NO_ENTRIES,
  propertiesOf,
  volatile,
  withAlias,
} from "./define.ts";
import { nestedValue, quoted, withoutPausing } from "./nested-query.ts";
import { sortedEntries, textOf } from "./value-text.ts";

/** A pair with a null key is skipped. */
const fromPairs = (pairs: readonly List[]): ValueMap =>
  new Map(
    pairs.flatMap(([key = null, value = null]) =>
      key === null ? [] : [[textOf(key), value] as const],
    ),
  );

export function fromLists(keys: List | null, values: List | null): ValueMap {
  if (keys !== null && keys.length === values?.length)
    return fromPairs(keys.map((key, at) => [key, values[at] as Value]));
  throw badArgument("keys and values must be lists of the same size");
}

function fromValues(values: List): ValueMap {
  if (values.length % 2 !== 0)
    throw badArgument("The list must alternate keys and values, but its size is odd");
  return fromPairs(
    Array.from({ length: values.length / 2 }, (_, at) => values.slice(2 * at, 2 * at + 2)),
  );
}

const merge = (...maps: readonly (ValueMap | null)[]): ValueMap => mergeAll(maps);

const mergeAll = (maps: readonly (ValueMap | null)[]): ValueMap =>
  new Map(maps.flatMap((map) => [...(map ?? [])]));

function get(map: ValueMap, key: string, otherwise: Value, fails: boolean): Value {
  const value = map.get(key);
  if (value !== undefined) return value;
  if (otherwise !== null || !fails) return otherwise;
  throw badArgument(`The map has no key ${key}: pass a default value, or false for fail`);
}

function grouped(values: List, key: string, run: ExecutionState): Map<string, Value[]> {
  const groups = new Map<string, Value[]>();
  for (const value of values) {
    const own = propertiesOf(value, run)?.get(key) ?? null;
    if (own === null) continue;
    const group = groups.get(textOf(own)) ?? [];
    group.push(value);
    groups.set(textOf(own), group);
  }
  return groups;
}

const lastOfGroups = (values: List, key: string, run: ExecutionState): ValueMap =>
  new Map([...grouped(values, key, run)].map(([text, group]) => [text, group.at(-1) ?? null]));

/** A recursive removal also drops the nested maps and lists that end up empty. */
function removeKeys(map: ValueMap, keys: readonly string[], config: Value): ValueMap {
  const removed = new Set(keys);
  const isRecursive = new Config(config, ["recursive"]).boolean("recursive", false);
  const hasEntries = (value: Value): boolean => !isMap(value) || value.size > 0;
  const fromItem = (value: Value): Value => (isMap(value) ? fromMap(value) : value);
  function fromMap(outer: ValueMap): ValueMap {
    const kept = [...outer].filter(([key]) => !removed.has(key));
    if (!isRecursive) return new Map(kept);
    const inner = kept.map(
      ([key, value]) =>
        [key, isList(value) ? value.map(fromItem).filter(hasEntries) : fromItem(value)] as const,
    );
    return new Map(
      inner.filter(([, value]) => (isList(value) ? value.length > 0 : hasEntries(value))),
    );
  }
  return fromMap(map);
}

/** As in APOC, a value is also removed if its string form is listed. */
function cleaned(map: ValueMap, keys: List, values: List): ValueMap {
  const isListed = (value: Value): boolean =>
    values.some((one) => equals(one, value) === true || one === scalarToString(value));
  return new Map(
    [...map].filter(([key, value]) => value !== null && !keys.includes(key) && !isListed(value)),
  );
}

function updateTree(
  tree: ValueMap,
  key: string,
  data: readonly List[],
  run: ExecutionState,
): Value {
  const updates = new Map<unknown, ValueMap>();
  for (const [id = null, update = null] of data) {
    if (!isMap(update)) throw badArgument("Each item of data must be a pair of a value and a map");
    updates.set(groupingKey(id), update);
  }
  const visitItem = (value: Value): Value => (isMap(value) ? visit(value) : value);
  function visit(map: ValueMap): ValueMap {
    run.step();
    const updated = merge(map, updates.get(groupingKey(map.get(key) ?? null)) ?? null);
    return new Map(
      [...updated].map(([name, value]) => [
        name,
        isList(value) ? value.map(visitItem) : visitItem(value),
      ]),
    );
  }
  return visit(tree);
}

const flatEntries = (
  map: ValueMap,
  prefix: string,
  delimiter: string,
): (readonly [string, Value])[] =>
  [...map].flatMap(([key, value]) =>
    isMap(value)
      ? flatEntries(value, prefix + key + delimiter, delimiter)
      : [[prefix + key, value] as const],
  );

function unflatten(flat: ValueMap, delimiter: string): ValueMap {
  const root = new Map<string, Value>();
  const own = new Set<Value>();
  for (const [path, value] of flat) {
    const names = path.split(delimiter);
    let parent = root;
    for (const [at, name] of names.entries()) {
      const known = parent.get(name) ?? null;
      const isLast = at === names.length - 1;
      if (known !== null && (isLast || !isMap(known)))
        throw badArgument(`The key ${path} conflicts with another key of the map`);
      const child = isLast ? value : own.has(known) ? known : new Map(known as ValueMap | null);
      if (!isLast) own.add(child);
      parent.set(name, child);
      parent = child as Map<string, Value>;
    }
  }
  return root;
}

const KEYS = {
  map: "MAP",
  keys: "LIST<STRING>",
  values: ["LIST?", []],
  fail: ["BOOLEAN", true],
} as const;
const LISTS = { keys: "LIST?", values: "LIST?" } as const;
const GROUPS = { values: "LIST", key: "STRING" } as const;
const NESTING = { map: "MAP", delimiter: ["STRING?", "."] } as const;

export const MAP_FUNCTIONS: readonly FunctionDefinition[] = [
  apocFunction(
    "any.property",
    "A property of a node, a relationship or a map.",
    { object: "ANY", key: "STRING" },
    ANY,
    ({ object, key }, run) => propertiesOf(object, run)?.get(key) ?? null,
  ),
  apocFunction(
    "any.properties",
    "The properties of a node, a relationship or a map; optionally only some keys.",
    { object: "ANY", keys: ["LIST?", null] },
    MAP,
    ({ object, keys }, run) => {
      const properties = propertiesOf(object, run) ?? null;
      return properties && keys
        ? new Map([...properties].filter(([key]) => keys.includes(key)))
        : properties;
    },
  ),
  apocFunction(
    "map.fromPairs",
    "A map from pairs of a key and a value.",
    { pairs: "LIST<LIST>" },
    MAP,
    ({ pairs }) => fromPairs(pairs),
  ),
  apocFunction(
    "map.fromLists",
    "A map from a list of keys and a list of values.",
    LISTS,
    MAP,
    ({ keys, values }) => fromLists(keys, values),
  ),
  apocFunction(
    "map.fromValues",
    "A map from alternating keys and values.",
    { values: "LIST" },
    MAP,
    ({ values }) => fromValues(values),
  ),
  volatile(
    apocFunction(
      "map.fromNodes",
      "The nodes of a label, by a property.",
      { label: "STRING", prop: "STRING" },
      MAP,
      ({ label, prop }, run) => {
        const nodes = withoutPausing(
          nestedValue(run, `MATCH (n:${quoted(label)}) RETURN collect(n)`),
          run,
        );
        return lastOfGroups(nodes as List, prop, run);
      },
    ),
  ),
  apocFunction(
    "map.groupBy",
    "The last item for each value of a key.",
    GROUPS,
    MAP,
    ({ values, key }, run) => lastOfGroups(values, key, run),
  ),
  apocFunction(
    "map.groupByMulti",
    "The items for each value of a key.",
    GROUPS,
    MAP,
    ({ values, key }, run) => grouped(values, key, run),
  ),
  apocFunction(
    "map.merge",
    "The entries of two maps; the second prevails.",
    { map1: "MAP?", map2: "MAP?" },
    MAP,
    ({ map1, map2 }) => merge(map1, map2),
  ),
  apocFunction(
    "map.mergeList",
    "The entries of several maps; the last prevails.",
    { maps: "LIST<MAP?>" },
    MAP,
    ({ maps }) => mergeAll(maps),
  ),
  ...withAlias(
    apocFunction(
      "map.setKey",
      "A map with one entry set.",
      { map: "MAP?", key: "STRING?", value: "ANY?" },
      MAP,
      ({ map, key, value }) => merge(map, fromPairs([[key, value]])),
    ),
    "map.setEntry",
  ),
  apocFunction(
    "map.setPairs",
    "A map with entries set from pairs.",
    { map: "MAP?", pairs: "LIST<LIST>" },
    MAP,
    ({ map, pairs }) => merge(map, fromPairs(pairs)),
  ),
  apocFunction(
    "map.setLists",
    "A map with entries set from two lists.",
    { map: "MAP?", ...LISTS },
    MAP,
    ({ map, keys, values }) => merge(map, fromLists(keys, values)),
  ),
  apocFunction(
    "map.setValues",
    "A map with entries set from alternating keys and values.",
    { map: "MAP?", pairs: "LIST" },
    MAP,
    ({ map, pairs }) => merge(map, fromValues(pairs)),
  ),
  apocFunction(
    "map.get",
    "The value of a key, or a default.",
    { map: "MAP", key: "STRING", value: ["ANY?", null], fail: KEYS.fail },
    ANY,
    ({ map, key, value, fail }) => get(map, key, value, fail),
  ),
  apocFunction(
    "map.mget",
    "The values of some keys, or defaults.",
    KEYS,
    LIST,
    ({ map, keys, values, fail }) =>
      keys.map((key, at) => get(map, key, values?.[at] ?? null, fail)),
  ),
  apocFunction(
    "map.submap",
    "The entries of some keys, or defaults.",
    KEYS,
    MAP,
    ({ map, keys, values, fail }) =>
      new Map(keys.map((key, at) => [key, get(map, key, values?.[at] ?? null, fail)])),
  ),
  apocFunction(
    "map.values",
    "The values of some keys.",
    { map: "MAP", keys: ["LIST<STRING>?", []], addNullsForMissing: ["BOOLEAN", false] },
    LIST,
    ({ map, keys, addNullsForMissing }) =>
      (keys ?? [])
        .filter((key) => addNullsForMissing || map.has(key))
        .map((key) => map.get(key) ?? null),
  ),
  apocFunction(
    "map.removeKey",
    "A map without a key.",
    { map: "MAP", key: "STRING", config: ["MAP?", NO_ENTRIES] },
    MAP,
    ({ map, key, config }) => removeKeys(map, [key], config),
  ),
  apocFunction(
    "map.removeKeys",
    "A map without some keys.",
    { map: "MAP", keys: "LIST<STRING>", config: ["MAP?", NO_ENTRIES] },
    MAP,
    ({ map, keys, config }) => removeKeys(map, keys, config),
  ),
  apocFunction(
    "map.clean",
    "A map without the given keys, the given values and nulls.",
    { map: "MAP", keys: "LIST", values: "LIST" },
    MAP,
    ({ map, keys, values }) => cleaned(map, keys, values),
  ),
  apocFunction(
    "map.updateTree",
    "Nested maps, each merged with the data for its value of a key.",
    { tree: "MAP", key: "STRING", data: "LIST<LIST>" },
    MAP,
    ({ tree, key, data }, run) => updateTree(tree, key, data, run),
  ),
  apocFunction(
    "map.flatten",
    "Nested maps as one map with joined keys.",
    NESTING,
    MAP,
    ({ map, delimiter }) => new Map(flatEntries(map, "", delimiter ?? ".")),
  ),
  apocFunction(
    "map.unflatten",
    "Nested maps from a map with joined keys.",
    NESTING,
    MAP,
    ({ map, delimiter }) => unflatten(map, delimiter?.trim() ? delimiter : "."),
  ),
  apocFunction(
    "map.sortedProperties",
    "The entries as pairs, ordered by key.",
    { map: "MAP", ignoreCase: ["BOOLEAN", true] },
    LIST,
    ({ map, ignoreCase }) => sortedEntries(map, ignoreCase),
  ),
];
