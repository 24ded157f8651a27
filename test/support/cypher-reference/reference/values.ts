/** Equality, comparability, equivalence and orderability, as openCypher defines them. */

import { isList, isNumber, type Path, type Value } from "../graph.ts";

/** Null stands for unknown. */
export type Truth = boolean | null;

export const not = (truth: Truth): Truth => (truth === null ? null : !truth);

export function and(truths: readonly Truth[]): Truth {
  if (truths.includes(false)) return false;
  return truths.includes(null) ? null : true;
}

export const or = (truths: readonly Truth[]): Truth => not(and(truths.map(not)));

/** The types in ascending sort order. */
const TYPES = ["node", "relationship", "list", "path", "string", "boolean", "number", "null"];

function typeOf(value: Value): string {
  if (value === null) return "null";
  if (isList(value)) return "list";
  if (isNumber(value)) return "number";
  return typeof value === "object" ? value.kind : typeof value;
}

const elementsOf = (path: Value) => [...(path as Path).nodes, ...(path as Path).relationships];

/** The operator `=`. */
export function equals(left: Value, right: Value): Truth {
  if (left === null || right === null) return null;
  if (typeOf(left) !== typeOf(right)) return false;
  if (isList(left) && isList(right)) {
    if (left.length !== right.length) return false;
    return and(left.map((item, at) => equals(item, right[at]!)));
  }
  if (typeOf(left) === "path") return equals(elementsOf(left), elementsOf(right));
  return isNumber(left) ? Number(left) === Number(right) : left === right;
}

/** Compares two lists by their first difference, and then by length. */
function lexicographic<Sign extends number | null>(
  left: readonly Value[],
  right: readonly Value[],
  compareItems: (left: Value, right: Value) => Sign,
): Sign | number {
  for (let at = 0; at < Math.min(left.length, right.length); at += 1) {
    const sign = compareItems(left[at]!, right[at]!);
    if (sign !== 0) return sign;
  }
  return left.length - right.length;
}

/** The sign behind `<`, `<=`, `>` and `>=`, or null if the values are not comparable. */
export function compare(left: Value, right: Value): number | null {
  if (left === null || typeOf(left) !== typeOf(right)) return null;
  if (isList(left) && isList(right)) return lexicographic(left, right, compare);
  if (typeof left === "object") throw new Error("the order of entities is not specified");
  if (typeof left !== "string") return Number(left) - Number(right);
  return left === right ? 0 : left < (right as string) ? -1 : 1;
}

/** The total order of ORDER BY, `min` and `max`. */
export function order(left: Value, right: Value): number {
  const byType = TYPES.indexOf(typeOf(left)) - TYPES.indexOf(typeOf(right));
  if (byType !== 0 || left === null) return byType;
  if (isList(left) && isList(right)) return lexicographic(left, right, order);
  return compare(left, right)!;
}

/** Equality for DISTINCT and grouping, under which null is the same as null. */
export function equivalent(left: Value, right: Value): boolean {
  if (isList(left) && isList(right)) {
    return left.length === right.length && left.every((item, at) => equivalent(item, right[at]!));
  }
  return left === right || equals(left, right) === true;
}

/** Partitions items by equivalent keys, in the order of first occurrence. */
export function groupBy<T>(items: readonly T[], keyOf: (item: T) => Value): T[][] {
  const groups: { key: Value; members: T[] }[] = [];
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.find((candidate) => equivalent(candidate.key, key));
    if (group) group.members.push(item);
    else groups.push({ key, members: [item] });
  }
  return groups.map(({ members }) => members);
}

export const distinctBy = <T>(items: readonly T[], keyOf: (item: T) => Value): T[] =>
  groupBy(items, keyOf).map((members) => members[0]!);

export function add(left: Value, right: Value): Value {
  if (left === null || right === null) return null;
  if (!isNumber(left) || !isNumber(right)) throw new Error("the generator adds only numbers");
  if (typeof left === "bigint" && typeof right === "bigint") return left + right;
  return Number(left) + Number(right);
}
