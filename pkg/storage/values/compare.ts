import { compareUtf8 } from "../../base/index.ts";
import { Float, isNumeric, type Numeric } from "./numbers.ts";
import type { PointValue } from "./point.ts";
import { NANOS_PER_DAY, NANOS_PER_SECOND, SECONDS_PER_DAY } from "./temporal/calendar.ts";
import { type DurationValue, SECONDS_PER_MONTH } from "./temporal/duration.ts";
import type { DateTimeValue, TimeValue } from "./temporal/instants.ts";
import { isList, isMap, kindOf, type Value, type ValueKind, type ValueMap } from "./value.ts";

/** The rank of each type in ascending ORDER BY. INTEGER and FLOAT share a rank. */
export const TYPE_RANKS: Readonly<Record<ValueKind, number>> = {
  map: 0,
  node: 1,
  edge: 2,
  list: 3,
  path: 4,
  bytes: 5,
  point: 6,
  datetime: 7,
  localdatetime: 8,
  date: 9,
  time: 10,
  localtime: 11,
  duration: 12,
  string: 13,
  boolean: 14,
  integer: 15,
  float: 15,
  null: 16,
};

/** Compares INTEGERs and FLOATs of any size exactly. Returns NaN if either is NaN. */
function compareNumbers(a: Numeric, b: Numeric): number {
  const left = a instanceof Float ? a.value : a;
  const right = b instanceof Float ? b.value : b;
  // biome-ignore lint/suspicious/noDoubleEquals: === is never true between a number and a bigint
  if (left == right) return 0;
  if (left < right) return -1;
  return left > right ? 1 : Number.NaN;
}

/**
 * Cypher's `=`, with three-valued logic: returns null if a null, even a nested one, makes the
 * result unknown. Values of different types are unequal, except that 1 equals 1.0. NaN equals
 * nothing.
 */
export function equals(a: Value, b: Value): boolean | null {
  if (a === null || b === null) return null;
  if (typeof a === "string" || typeof a === "boolean") return a === b;
  if (isNumeric(a)) return isNumeric(b) && compareNumbers(a, b) === 0;
  if (isList(a)) return isList(b) ? equalLists(a, b) : false;
  if (isMap(a)) return isMap(b) ? equalMaps(a, b) : false;
  return kindOf(a) === kindOf(b) && compareSameKind(a, b) === 0;
}

function equalLists(a: readonly Value[], b: readonly Value[]): boolean | null {
  if (a.length !== b.length) return false;
  let unknown = false;
  for (let at = 0; at < a.length; at += 1) {
    const equal = equals(a[at] as Value, b[at] as Value);
    if (equal === false) return false;
    unknown ||= equal === null;
  }
  return unknown ? null : true;
}

function equalMaps(a: ValueMap, b: ValueMap): boolean | null {
  if (a.size !== b.size) return false;
  for (const key of a.keys()) if (!b.has(key)) return false;
  let unknown = false;
  for (const [key, item] of a) {
    const equal = equals(item, b.get(key) as Value);
    if (equal === false) return false;
    unknown ||= equal === null;
  }
  return unknown ? null : true;
}

/**
 * Compares for `<`, `<=`, `>` and `>=`. Returns negative, 0 or positive; null for incomparable
 * values (different types, nulls, durations, points, graph entities); or NaN if a number is
 * compared with NaN, which makes all four operators false.
 */
export function compare(a: Value, b: Value): number | null {
  if (a === null || b === null) return null;
  if (isNumeric(a)) return isNumeric(b) ? compareNumbers(a, b) : null;
  if (typeof a === "string") return typeof b === "string" ? compareUtf8(a, b) : null;
  if (isList(a)) return isList(b) ? compareLists(a, b) : null;
  if (isMap(a)) return isMap(b) ? compareMaps(a, b, compareLists) : null;
  const kind = kindOf(a);
  if (kind !== kindOf(b) || !COMPARABLE.has(kind)) return null;
  return compareSameKind(a, b);
}

const COMPARABLE: ReadonlySet<ValueKind> = new Set([
  "boolean",
  "date",
  "time",
  "localtime",
  "datetime",
  "localdatetime",
]);

/** Lexicographic order: the first differing element decides, and a prefix is less. */
function compareLists(a: readonly Value[], b: readonly Value[]): number | null {
  const shared = Math.min(a.length, b.length);
  for (let at = 0; at < shared; at += 1) {
    const left = a[at] as Value;
    const right = b[at] as Value;
    const equal = equals(left, right);
    if (equal === null) return null;
    if (!equal) return compare(left, right);
  }
  return a.length - b.length;
}

/** The total order of ORDER BY, ascending. Null sorts last, and NaN after all other numbers. */
export function order(a: Value, b: Value): number {
  if (typeof a === "string" && typeof b === "string") return compareUtf8(a, b);
  const kind = kindOf(a);
  const rank = TYPE_RANKS[kind] - TYPE_RANKS[kindOf(b)];
  if (rank !== 0) return rank;
  if (isNumeric(a) && isNumeric(b)) return orderNumbers(a, b);
  if (isList(a)) return orderLists(a, b as readonly Value[]);
  if (isMap(a)) return compareMaps(a, b as ValueMap, orderLists);
  return compareSameKind(a, b);
}

function orderNumbers(a: Numeric, b: Numeric): number {
  const sign = compareNumbers(a, b);
  if (!Number.isNaN(sign)) return sign;
  return Number(Number.isNaN(a)) - Number(Number.isNaN(b));
}

function orderLists(a: readonly Value[], b: readonly Value[]): number {
  const shared = Math.min(a.length, b.length);
  for (let at = 0; at < shared; at += 1) {
    const sign = order(a[at] as Value, b[at] as Value);
    if (sign !== 0) return sign;
  }
  return a.length - b.length;
}

/** Compares by size, then by the sorted keys, then by the values in the order of their keys. */
function compareMaps<Sign>(
  a: ValueMap,
  b: ValueMap,
  compareValues: (a: readonly Value[], b: readonly Value[]) => Sign,
): Sign | number {
  if (a.size !== b.size) return a.size - b.size;
  const keys = [...a.keys()].sort(compareUtf8);
  const valuesOf = (map: ValueMap): Value[] => keys.map((key) => map.get(key) as Value);
  const sign = orderLists(keys, [...b.keys()].sort(compareUtf8));
  return sign || compareValues(valuesOf(a), valuesOf(b));
}

/** Compares two values of the same kind, other than numbers, lists and maps. */
function compareSameKind(a: Value, b: Value): number {
  if (a === null || typeof a !== "object") return Number(a) - Number(b); // null or boolean
  if (a instanceof Uint8Array) return Buffer.compare(a, b as Uint8Array);
  if (isList(a) || isMap(a) || a instanceof Float) return order(a, b);
  const other = b as typeof a;
  switch (a.kind) {
    case "date":
      return a.epochDays - (other as typeof a).epochDays;
    case "localtime":
      return a.nanoOfDay - (other as typeof a).nanoOfDay;
    case "localdatetime":
      return (
        a.epochDays - (other as typeof a).epochDays || a.nanoOfDay - (other as typeof a).nanoOfDay
      );
    case "time":
      return compareTimes(a, other as TimeValue);
    case "datetime":
      return compareDateTimes(a, other as DateTimeValue);
    case "duration":
      return orderDurations(a, other as DurationValue);
    case "point":
      return orderPoints(a, other as PointValue);
    case "node":
    case "edge":
      return compareUtf8(a.id, (other as typeof a).id);
    case "path":
      return (
        orderLists(a.nodes, (other as typeof a).nodes) ||
        orderLists(a.edges, (other as typeof a).edges)
      );
  }
}

/** By UTC instant. The same instant at two offsets is two values, ordered west before east. */
function compareTimes(a: TimeValue, b: TimeValue): number {
  const offset = a.offsetSeconds - b.offsetSeconds;
  return a.nanoOfDay - b.nanoOfDay - offset * NANOS_PER_SECOND || offset;
}

function compareDateTimes(a: DateTimeValue, b: DateTimeValue): number {
  const days = a.epochDays - b.epochDays;
  if (Math.abs(days) > 3) return days; // too far apart for UTC offsets to matter
  const offset = a.offsetSeconds - b.offsetSeconds;
  const nanos = days * NANOS_PER_DAY + (a.nanoOfDay - b.nanoOfDay) - offset * NANOS_PER_SECOND;
  return nanos || offset || compareUtf8(a.zone ?? "", b.zone ?? "");
}

/** Orders by length, using the average lengths of a month and a day. */
function orderDurations(a: DurationValue, b: DurationValue): number {
  const length = averageSeconds(a) - averageSeconds(b);
  if (length !== 0n) return length < 0n ? -1 : 1;
  return a.nanoseconds - b.nanoseconds || a.months - b.months || a.days - b.days;
}

export function averageSeconds({ months, days, seconds }: DurationValue): bigint {
  return (
    BigInt(months) * BigInt(SECONDS_PER_MONTH) +
    BigInt(days) * BigInt(SECONDS_PER_DAY) +
    BigInt(seconds)
  );
}

function orderPoints(a: PointValue, b: PointValue): number {
  return a.srid - b.srid || a.x - b.x || a.y - b.y || (a.z ?? 0) - (b.z ?? 0);
}
