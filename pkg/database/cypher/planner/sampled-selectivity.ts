import { isList, sampleKey, type Value } from "../../../storage/values/index.ts";
import { listLength, selectivity } from "./cost-model.ts";
import type { Expr, Seek } from "./plan.ts";
import { seeksOf } from "./seeks.ts";
import { conjuncts, disjuncts } from "./traversal.ts";

/** The sampled keys of the property that a seek tests. */
export type SampleOf = (seek: Seek) => readonly string[];

/** A smaller sample may describe a label that the statement is about to fill. */
const SAMPLE_MIN = 16;
/** The hits that are assumed where the sample has none. */
const HITS_MIN = 0.5;
const NULL_KEY = sampleKey(null);
/** The bytes that end the key of a string. */
const TERMINATOR_LENGTH = sampleKey("").length - 1;

/** The share of rows that a predicate keeps, from samples of its properties where there are any. */
export function sampledSelectivity(predicate: Expr, sampleOf: SampleOf): number {
  const ofParts = (parts: readonly Expr[]): number[] =>
    parts.map((part) => sampledSelectivity(part, sampleOf));
  if (predicate.kind === "binary" && predicate.operator === "OR")
    return 1 - ofParts(disjuncts(predicate)).reduce((rest, share) => rest * (1 - share), 1);
  if (predicate.kind === "binary" && predicate.operator === "AND")
    return ofParts(conjuncts(predicate)).reduce((all, share) => all * share, 1);
  const shares = seeksOf(predicate).all.flatMap((seek) => {
    const sample = seek.by === "property" ? sampleOf(seek) : [];
    const hits = sample.length < SAMPLE_MIN ? undefined : expectedHits(seek, sample);
    return hits === undefined ? [] : Math.min(1, Math.max(HITS_MIN, hits) / sample.length);
  });
  return shares.length === 0 ? selectivity(predicate) : Math.min(...shares);
}

/** Undefined for a range whose bound is known only at run time. */
function expectedHits({ how, value }: Seek, sample: readonly string[]): number | undefined {
  const present = sample.filter((key) => key !== NULL_KEY);
  const count = (test: (key: string) => boolean): number => present.filter(test).length;
  if (how === "any") return present.length;
  if (how === "equal" || how === "one-of") {
    const values = how === "equal" ? [constant(value)] : items(value);
    if (values === undefined || values.includes(undefined))
      return (how === "equal" ? 1 : listLength(value)) * duplicatesPerKey(present);
    const wanted = new Set((values as Value[]).map(sampleKey));
    // One hit is no evidence that a value is more frequent than those that the sample lacks.
    const hits = count((key) => wanted.has(key));
    return Math.max(hits - wanted.size, HITS_MIN * wanted.size);
  }
  const bound = constant(value);
  if (bound === undefined) return undefined;
  const edge = sampleKey(bound);
  if (how === "prefix") return count((key) => key.startsWith(edge.slice(0, -TERMINATOR_LENGTH)));
  return count((key) => key[0] === edge[0] && (how === "above" ? key > edge : key < edge));
}

/** The mean number of other keys that equal one. */
function duplicatesPerKey(keys: readonly string[]): number {
  const counts = new Map<string, number>();
  for (const key of keys) counts.set(key, (counts.get(key) ?? 0) + 1);
  const pairs = [...counts.values()].reduce((sum, count) => sum + count * (count - 1), 0);
  return pairs / Math.max(1, keys.length);
}

const constant = (value: Expr): Value | undefined =>
  value.kind === "literal" ? value.value : undefined;

function items(list: Expr): readonly (Value | undefined)[] | undefined {
  if (list.kind === "list") return list.items.map(constant);
  return list.kind === "literal" && isList(list.value) ? list.value : undefined;
}
