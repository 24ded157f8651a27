import type { EntityKind, SearchIndex, Statistics } from "../../storage/keyed-graph.js";
import { isList } from "../../values/index.js";
import type { Count, Expr, Pipeline, Relationship, Step } from "./plan.js";

/** The relative cost of each kind of work. Testing a predicate on a cached row costs 1. */
export const COST = {
  scannedNode: 1,
  /** A relationship scan is not served by the cache. */
  scannedRelationship: 12,
  seek: 60,
  soughtRow: 8,
  expansion: 3,
  expandedRow: 1,
  predicate: 1,
  hashedRow: 6,
  probe: 3,
} as const;

/** The share of rows that a predicate is assumed to keep, where no index tells. */
const SELECTIVITY = { equality: 0.05, list: 0.15, range: 0.3, other: 0.5 } as const;

/** The length that is assumed for a list that is known only at run time. */
export const LIST_LENGTH = 10;
/** A variable-length expansion is estimated up to this many steps beyond its minimum. */
const LENGTHS_ESTIMATED = 3;

/** Estimates row counts from statistics, and remembers the counts that it has used. */
export class CostModel {
  readonly #statistics: Statistics;
  readonly #counts = new Map<
    string,
    { readonly entity: EntityKind; readonly name: string | undefined; readonly count: number }
  >();

  constructor(statistics: Statistics) {
    this.#statistics = statistics;
  }

  /** Returns a test for whether other statistics differ enough to plan again. */
  get hasDiverged(): (statistics: Statistics) => boolean {
    const counts = [...this.#counts.values()];
    return (statistics) =>
      counts.some(({ entity, name, count }) => {
        const [now, then] = [statistics.count(entity, name) + 4, count + 4];
        return now > 2 * then || then > 2 * now;
      });
  }

  count(entity: EntityKind, name?: string): number {
    const key = name === undefined ? entity : `${entity}:${name}`;
    let known = this.#counts.get(key);
    if (known === undefined) {
      known = { entity, name, count: this.#statistics.count(entity, name) };
      this.#counts.set(key, known);
    }
    return known.count;
  }

  /**
   * The entities with any of the names, or all of them. A statement may create what it then matches,
   * so even an empty label is assumed to have a few.
   */
  rows(entity: EntityKind, names: readonly string[] | undefined): number {
    const count =
      names?.reduce((sum, name) => sum + this.count(entity, name), 0) ?? this.count(entity);
    return count + (names === undefined ? 20 : 10);
  }

  indexes(entity: EntityKind, label: string): readonly SearchIndex[] {
    return this.#statistics.indexes.filter(
      (index) => index.entity === entity && index.label === label,
    );
  }

  rowsPerValue(index: SearchIndex): number {
    return this.#statistics.rowsPerValue(index);
  }

  /**
   * The rows that one start node yields. Relationships of a type are assumed to be spread over the
   * nodes that the pattern admits as its start, and further steps over those of its larger end. Both
   * directions then give the same total.
   */
  degree({ types, direction, range }: Relationship, startNodes: number, endNodes: number): number {
    const ends = (direction === "both" ? 2 : 1) * this.rows("edge", types);
    if (range === undefined) return ends / startNodes;
    const growth = Math.max(1, ends / Math.max(startNodes, endNodes));
    const longest = Math.min(range.max, range.min + LENGTHS_ESTIMATED);
    let rows = range.min === 0 ? 1 : 0;
    for (let length = Math.max(1, range.min); length <= longest; length += 1)
      rows += (ends / startNodes) * growth ** Math.min(length - 1, 10);
    return rows;
  }
}

export function selectivity(predicate: Expr): number {
  switch (predicate.kind) {
    // The ends of a relationship usually have the labels that the pattern gives them.
    case "has-labels":
    case "disjoint":
      return 1;
    case "comparison":
      return SELECTIVITY.range ** predicate.operators.length;
    case "binary":
      if (predicate.operator === "=") return SELECTIVITY.equality;
      if (predicate.operator === "IN") return SELECTIVITY.list;
      return predicate.operator === "<>" ? 1 - SELECTIVITY.equality : SELECTIVITY.range;
    default:
      return SELECTIVITY.other;
  }
}

export function listLength(list: Expr): number {
  if (list.kind === "list") return list.items.length;
  return list.kind === "literal" && isList(list.value) ? list.value.length : LIST_LENGTH;
}

/** The rows after a step that the pattern planner has not estimated. */
export function estimateRows(step: Step, input: number): number {
  const last = ({ steps }: Pipeline): number => steps.at(-1)?.estimatedRows ?? 1;
  const count = (one: Count | undefined, otherwise: number): number =>
    one?.value.kind === "literal" ? Number(one.value.value) : otherwise;
  switch (step.op) {
    case "filter":
      return step.predicates.reduce((rows, predicate) => rows * selectivity(predicate), input);
    case "unwind":
      return input * listLength(step.list);
    case "aggregation":
      return step.keys.length === 0 ? 1 : Math.sqrt(input);
    case "sort":
      return Math.min(
        input,
        step.top?.reduce((sum, one) => sum + count(one, LIST_LENGTH), 0) ?? input,
      );
    case "limit":
      return Math.min(input, count(step.limit, step.limit ? LIST_LENGTH : input));
    case "optional":
      return input * Math.max(1, last(step.body));
    case "apply":
    case "transactions":
      return step.results.length === 0 ? input : input * last(step.body);
    case "union":
      return input * step.parts.reduce((sum, part) => sum + last(part), 0);
    case "load-csv":
      return input * 1_000;
    case "procedure":
    case "show":
      return input * LIST_LENGTH;
    default:
      return input;
  }
}
