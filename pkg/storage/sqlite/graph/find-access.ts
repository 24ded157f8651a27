import { valueKey } from "../../canonical.ts";
import type { NodeQuery, PropertyRange } from "../../graph/graph.ts";
import { numberOf } from "../../graph/select-nodes.ts";
import { isDefinition, isOnRelationships } from "../../index/definitions.ts";
import { orderedBy } from "../../index/range-key.ts";
import {
  fromStored,
  parseTemporal,
  SORT_KEY_BYTES_KEPT,
  sortKey,
  type Value,
} from "../../values/index.ts";
import { isNumeric } from "../../values/numbers.ts";
import type { ReadableEntries } from "./index-entries.ts";

/** Index entries that include every node which a `NodeQuery` matches. */
export interface IndexAccess {
  /** A condition on `index_entries e`, and its parameters. */
  readonly where: string;
  readonly parameters: readonly unknown[];
  /** The entries of one value are in id order already. */
  readonly isInIdOrder: boolean;
}

type KeyRange = readonly [from: Buffer, to: Buffer];

/** Chooses among the indexes that Cypher uses too: an equality if there is one, else a range. */
export function chooseIndex(
  { label, where = [], ranges = [] }: NodeQuery,
  all: readonly ReadableEntries[],
): IndexAccess | undefined {
  const usable = all.filter(
    (one) => one.label === label && one.filledTo === undefined && !isOnRelationships(one),
  );
  for (const { property, value, or = value } of where) {
    // A named index has no entries for null.
    const hasNull = value === null || or === null;
    const index = usable.find(
      (one) =>
        one.id > 0 && orderedBy(one).join("\0") === property && !(hasNull && isDefinition(one)),
    );
    if (index === undefined) continue;
    const keys = [...new Set([valueKey(value), valueKey(or)])];
    const condition = `e.index_id = ? AND e.value_key IN (${keys.map(() => "?")})`;
    return { where: condition, parameters: [index.id, ...keys], isInIdOrder: true };
  }
  const bounded = [
    ...where.map(({ property, value, or = value }) => ({
      property,
      keys: equalKeys([value, or].map(fromStored)),
    })),
    ...ranges.map((range) => ({ property: range.property, keys: rangeKeys(range) })),
  ];
  for (const { property, keys } of bounded) {
    const index = usable.find((one) => one.id < 0 && orderedBy(one)[0] === property);
    if (index === undefined || keys.length === 0) continue;
    const condition = keys
      .map(() => "(e.index_id = ? AND e.value_key BETWEEN ? AND ?)")
      .join(" OR ");
    return {
      where: `(${condition})`,
      parameters: keys.flatMap((range) => [index.id, ...range]),
      isInIdOrder: false,
    };
  }
  return undefined;
}

const isString = (value: Value): boolean => typeof value === "string";

function equalKeys(values: readonly Value[]): KeyRange[] {
  return values.every((value) => isNumeric(value) || isString(value))
    ? values.map((value) => between(value, value, value))
    : [];
}

/** A string bound is also compared with temporal values and, if it is untyped, with numbers. */
function rangeKeys({ gt, gte, lt, lte, isUntyped }: PropertyRange): KeyRange[] {
  const [low, high] = [gt ?? gte, lt ?? lte].map((bound) =>
    bound === undefined ? undefined : fromStored(bound),
  );
  const given = [low, high].filter((bound) => bound !== undefined);
  if (given.length === 0) return [];
  if (given.every(isNumeric)) return [between(0, low, high)];
  if (!given.every(isString)) return [];
  const [from, to] = [low, high].map((bound) =>
    bound === undefined ? undefined : (numberOf(bound as string) ?? undefined),
  );
  const areNumbers = isUntyped && given.every((bound) => numberOf(bound as string) !== null);
  return [
    between("", low, high),
    ...TEMPORAL_SAMPLES.map((sample) => between(sample)),
    ...(areNumbers ? [between(0, from, to)] : []),
  ];
}

const TEMPORAL_SAMPLES: readonly Value[] = [
  parseTemporal("date", "2000-01-01"),
  parseTemporal("time", "00:00Z"),
  parseTemporal("localtime", "00:00"),
  parseTemporal("datetime", "2000-01-01T00:00Z"),
  parseTemporal("localdatetime", "2000-01-01T00:00"),
];

/** The keys from `low` to `high`, both included. Without one, the range ends with the sample's type. */
function between(sample: Value, low?: Value, high?: Value): KeyRange {
  const keyOf = (bound: Value | undefined): Buffer =>
    bound === undefined
      ? sortKey(sample).subarray(0, 1)
      : sortKey(bound).subarray(0, SORT_KEY_BYTES_KEPT);
  return [keyOf(low), Buffer.concat([keyOf(high), Buffer.alloc(SORT_KEY_BYTES_KEPT, 0xff)])];
}
