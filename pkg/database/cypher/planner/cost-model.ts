import type { EntityKind, SearchIndex, Statistics } from "../../../storage/keyed-graph.ts";
import { isList } from "../../../storage/values/index.ts";
import type { Count, Expr, Pipeline, Relationship, Step } from "./plan.ts";
import type { PlanningRule } from "./rules.ts";
import { isEntity } from "./seeks.ts";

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

/** A smaller skew of degrees is within the error of its sample. */
const SKEW_MIN = 16;

/** A node has one label of each list. */
export type LabelSets = readonly (readonly string[])[];

type End = "source" | "target";

/** For the pattern's `from`, and for its `to`, the ends of a relationship that it can be. */
const ENDS = {
  out: [["source", "target"]],
  in: [["target", "source"]],
  both: [
    ["source", "target"],
    ["target", "source"],
  ],
} as const;

/** Estimates row counts from statistics, and remembers the counts that it has used. */
export class CostModel {
  readonly #statistics: Statistics;
  readonly #counts = new Map<
    string,
    { readonly entity: EntityKind; readonly name: string | undefined; readonly count: number }
  >();
  readonly #disabled: ReadonlySet<string>;

  constructor(statistics: Statistics, disabled: ReadonlySet<string> = new Set()) {
    this.#statistics = statistics;
    this.#disabled = disabled;
  }

  uses(rule: PlanningRule): boolean {
    return !this.#disabled.has(rule);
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

  /** The labels or types that have an index. */
  indexedNames(entity: EntityKind): readonly string[] {
    const indexes = this.#statistics.indexes.filter((index) => index.entity === entity);
    return [...new Set(indexes.map(({ label }) => label))];
  }

  rowsPerValue(index: SearchIndex): number {
    return this.#statistics.rowsPerValue(index);
  }

  /** A sample of a property among the nodes of the rarest label that a node must have. */
  values(labels: LabelSets, property: string): readonly string[] {
    const [rarest] = labels
      .flatMap((names) => (names.length === 1 ? names : []))
      .sort((one, other) => this.count("node", one) - this.count("node", other));
    return rarest === undefined ? [] : this.#statistics.values(rarest, property);
  }

  nodes(labels: LabelSets): number {
    return Math.min(this.rows("node", undefined), ...labels.map((one) => this.rows("node", one)));
  }

  /**
   * The rows that one start node yields, before and after the labels of the other end are tested.
   * The second gives the same total in both directions. Further steps of a variable-length pattern
   * are assumed to be spread over the nodes of its larger end.
   */
  degree(
    relationship: Relationship,
    isForward: boolean,
    near: LabelSets,
    far: LabelSets,
  ): { readonly visited: number; readonly matching: number } {
    const { types, direction, range } = relationship;
    const stored = (types ?? [undefined]).map((type) => [type, this.count("edge", type)] as const);
    const all = this.rows("edge", types);
    const assumed = all - stored.reduce((sum, [, count]) => sum + count, 0);
    let [visited, matching] = [0, 0];
    for (const ends of ENDS[direction]) {
      const [nearEnd, farEnd] = isForward ? ends : [ends[1], ends[0]];
      visited += assumed;
      matching += assumed;
      for (const [type, count] of stored) {
        const share = this.#share(type, nearEnd, near);
        visited += count * share;
        matching += count * Math.min(share, this.#share(type, farEnd, far));
      }
    }
    const starts = this.nodes(near);
    if (range === undefined) return { visited: visited / starts, matching: matching / starts };
    // The growth must not depend on the end at which the plan starts.
    const nodesAt = (labels: LabelSets, isFrom: boolean): number =>
      this.nodes(labels.length > 0 ? labels : this.endLabels(relationship, isFrom));
    const spread = Math.max(nodesAt(near, isForward), nodesAt(far, !isForward));
    const growth = Math.max(1, (ENDS[direction].length * all) / spread);
    const longest = Math.min(range.max, range.min + LENGTHS_ESTIMATED);
    let paths = 0;
    for (let length = Math.max(1, range.min); length <= longest; length += 1)
      paths += growth ** Math.min(length - 1, 10) / starts;
    const empty = range.min === 0 ? 1 : 0;
    return { visited: empty + visited * paths, matching: empty + matching * paths };
  }

  /**
   * How many times its mean degree a node has if it is reached through one of these relationships;
   * 1 unless a few hubs have most of them.
   */
  skew({ types, direction }: Relationship, isFrom: boolean, labels: LabelSets): number {
    if (types === undefined || !this.uses("degree-statistics")) return 1;
    const nodes = this.nodes(labels);
    const skews = types.flatMap((type) =>
      ENDS[direction].map((ends) => {
        const end = ends[isFrom ? 0 : 1];
        const isThere = labels.length > 0 && this.#share(type, end, labels) >= 0.5;
        return isThere ? nodes * this.#statistics.concentration(type, end) : 1;
      }),
    );
    const skew = Math.max(...skews);
    return skew < SKEW_MIN ? 1 : skew;
  }

  /** The labels of which the node at one end of a relationship seems to have one, if there are any. */
  endLabels({ types, direction, range }: Relationship, isFrom: boolean): LabelSets {
    if (types === undefined || range?.min === 0 || !this.uses("degree-statistics")) return [];
    const names = new Set<string>();
    for (const type of types)
      for (const ends of ENDS[direction]) {
        const [rarest] = this.#statistics
          .endLabels(type, ends[isFrom ? 0 : 1])
          .toSorted((one, other) => this.count("node", one) - this.count("node", other));
        if (rarest === undefined) return [];
        names.add(rarest);
      }
    return [[...names]];
  }

  #share(type: string | undefined, end: End, labels: LabelSets): number {
    if (!this.uses("degree-statistics")) return 1;
    const shareOf = (names: readonly string[]): number =>
      names.reduce((sum, name) => sum + this.#statistics.endShare(type, end, name), 0);
    return Math.min(1, ...labels.map(shareOf));
  }
}

export function selectivity(predicate: Expr): number {
  switch (predicate.kind) {
    // The estimate of an expansion includes the labels of its ends.
    case "has-labels":
    case "disjoint":
      return 1;
    case "is-null":
      return predicate.negated && isEntity(predicate.operand) ? 1 : SELECTIVITY.other;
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
  if (list.kind === "call" && list.name === "range" && list.arguments.length === 2) {
    const [from, to] = list.arguments.map((one) => (one.kind === "literal" ? one.value : null));
    if (typeof from === "number" && typeof to === "number") return Math.max(1, to - from + 1);
  }
  return list.kind === "literal" && isList(list.value) ? list.value.length : LIST_LENGTH;
}

/** The sum of the counts of SKIP and LIMIT. */
export function topRows(counts: readonly Count[]): number {
  return counts.reduce(
    (sum, { value }) => sum + (value.kind === "literal" ? Number(value.value) : LIST_LENGTH),
    0,
  );
}

/** The rows after a step that the pattern planner has not estimated. */
export function estimateRows(step: Step, input: number): number {
  const last = ({ steps }: Pipeline): number => steps.at(-1)?.estimatedRows ?? 1;
  switch (step.op) {
    case "filter":
      return step.predicates.reduce((rows, predicate) => rows * selectivity(predicate), input);
    case "unwind":
      return input * listLength(step.list);
    case "aggregation":
      return step.keys.length === 0 ? 1 : Math.sqrt(input);
    case "sort":
      return Math.min(input, step.top ? topRows(step.top) : input);
    case "limit":
      return Math.min(input, step.limit ? topRows([step.limit]) : input);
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
