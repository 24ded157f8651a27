/** Generates the elements of patterns, and declares their variables. */

import type { Bounds, Chain, Element, Labels, Link, RelationshipPattern } from "../query.ts";
import { KEYS, LABELS, TYPES } from "./data.ts";
import { constant, labelExpression, predicate, propertyPredicate, value } from "./expressions.ts";
import { namesOf, type Scope, type Source, type Type } from "./source.ts";

const DIRECTIONS = ["out", "out", "in", "both"] as const;
const PREFIXES: Partial<Record<Type, string>> = { node: "n", relationship: "r", path: "p" };

/** The state of the MATCH clause being generated. */
export interface MatchState {
  /** The variables of earlier clauses. */
  readonly outer: Scope;
  /** Those, and the variables declared so far. An inline predicate uses no later variable. */
  readonly scope: Map<string, Type>;
  /** The relationship variables of earlier clauses that this one has not repeated yet. */
  readonly reusable: string[];
  /** Neo4j does not allow `*` and quantifiers in one clause. */
  readonly repetition: "variableLength" | "quantified";
  readonly isBounded: boolean;
}

export function startMatch(source: Source, outer: Scope): MatchState {
  return {
    outer,
    scope: new Map(outer),
    reusable: source.random.shuffle(namesOf(outer, "relationship")),
    repetition: source.pick(["variableLength", "quantified", "quantified"]),
    isBounded: false,
  };
}

export function declare(source: Source, scope: Map<string, Type>, type: Type): string {
  const name = source.fresh(PREFIXES[type] ?? "l");
  scope.set(name, type);
  return name;
}

function propertyMap(source: Source, scope: Scope): Element["properties"] {
  const entry = () => {
    const key = source.pick(KEYS);
    return [
      key,
      scope.size > 0 && source.percent(40) ? value(source, scope, 0) : constant(source, key),
    ];
  };
  return Object.fromEntries(source.several(1, source.percent(25) ? 2 : 1, entry));
}

function inlineWhere(source: Source, scope: Scope, name: string | undefined) {
  if (name === undefined || source.percent(88)) return undefined;
  return source.percent(70) ? propertyPredicate(source, scope, name) : predicate(source, scope, 1);
}

const named = (source: Source, names: readonly string[]): Labels => ({
  kind: "name",
  name: source.pick(names),
});

/** A node pattern. It repeats one of `candidates` with the probability `repeats`, in percent. */
export function nodePattern(
  source: Source,
  state: MatchState,
  candidates: readonly string[],
  repeats: number,
): Element {
  const properties = source.maybe(10, () => propertyMap(source, state.scope));
  const isRepeated = candidates.length > 0 && source.percent(repeats);
  const variable = isRepeated
    ? source.pick(candidates)
    : source.maybe(80, () => declare(source, state.scope, "node"));
  const labels = source.maybe(isRepeated ? 12 : 40, () => labelExpression(source, LABELS));
  return { variable, labels, properties, where: inlineWhere(source, state.scope, variable) };
}

function relationshipPattern(source: Source, state: MatchState): RelationshipPattern {
  const properties = source.maybe(5, () => propertyMap(source, state.scope));
  const variable =
    source.maybe(15, () => state.reusable.pop()) ??
    source.maybe(50, () => declare(source, state.scope, "relationship"));
  const labels = source.maybe(40, () => labelExpression(source, TYPES));
  const where = inlineWhere(source, state.scope, variable);
  return { variable, labels, properties, where, direction: source.pick(DIRECTIONS) };
}

/** The types that `*` allows: one, or alternatives. */
function typeAlternatives(source: Source): Labels | undefined {
  return source.choose<Labels | undefined>(
    [3, () => undefined],
    [2, () => named(source, TYPES)],
    [1, () => ({ kind: "|", left: named(source, TYPES), right: named(source, TYPES) })],
  );
}

function bounds(source: Source, { isBounded }: MatchState): Bounds {
  const min = source.pick([0, 0, 1, 1, 1, 2]);
  const max =
    !isBounded && source.percent(30) ? Infinity : Math.max(1, min + source.pick([0, 1, 2]));
  return { min, max };
}

export function variableLength(
  source: Source,
  state: MatchState,
  range = bounds(source, state),
): Link {
  const relationship = {
    direction: source.pick(DIRECTIONS),
    labels: typeAlternatives(source),
    properties: source.maybe(7, () => propertyMap(source, state.outer)),
    variable: source.maybe(35, () => declare(source, state.scope, "relationships")),
  };
  return { kind: "variableLength", relationship, bounds: range };
}

/** A quantified relationship or path pattern. Its variables are lists outside it. */
function quantified(source: Source, state: MatchState): Link {
  const inner: MatchState = { ...state, scope: new Map(state.outer), reusable: [] };
  const locals = (type: Type) =>
    namesOf(inner.scope, type).filter((name) => !state.outer.has(name));
  const node = () => nodePattern(source, inner, locals("node"), 5);
  const step = () => ({
    link: { kind: "single" as const, relationship: relationshipPattern(source, inner) },
    node: node(),
  });
  const link: Link = source.percent(50)
    ? {
        kind: "quantified",
        relationship: relationshipPattern(source, inner),
        bounds: bounds(source, state),
      }
    : {
        kind: "group",
        chain: { first: node(), steps: source.several(1, source.percent(40) ? 2 : 1, step) },
        where: source.maybe(25, () => predicate(source, inner.scope, 1)),
        bounds: bounds(source, state),
      };
  for (const name of locals("node")) state.scope.set(name, "nodes");
  for (const name of locals("relationship")) state.scope.set(name, "relationships");
  return link;
}

export interface ChainShape {
  readonly steps: number;
  /** The probability that a link has a quantifier, in percent. */
  readonly repetitions: number;
  /** Only the end nodes may be variables of earlier clauses. */
  readonly isSelective: boolean;
  /** The first node repeats one of these variables. */
  readonly startsAt?: readonly string[] | undefined;
}

export function chain(source: Source, state: MatchState, shape: ChainShape): Chain {
  const anchor = source.random.between(0, shape.steps);
  const node = (at: number) => {
    const isInterior = shape.isSelective && at > 0 && at < shape.steps;
    const candidates = namesOf(state.scope, "node").filter(
      (name) => !(isInterior && state.outer.has(name)),
    );
    const isConnectable = at === anchor && (at === 0 || namesOf(state.outer, "node").length > 0);
    return nodePattern(source, state, candidates, isConnectable ? 65 : 10);
  };
  const link = (): Link => {
    if (!source.percent(shape.repetitions)) {
      return { kind: "single", relationship: relationshipPattern(source, state) };
    }
    return state.repetition === "quantified"
      ? quantified(source, state)
      : variableLength(source, state);
  };
  const first = shape.startsAt ? nodePattern(source, state, shape.startsAt, 100) : node(0);
  const steps = Array.from({ length: shape.steps }, (_, at) => ({
    link: link(),
    node: node(at + 1),
  }));
  return { first, steps };
}

/** The chain of a pattern predicate, which must not declare variables. */
export function predicateChain(source: Source, scope: Scope): Chain {
  const bound = (): Element => ({ variable: source.pick(namesOf(scope, "node")) });
  const relationship = { direction: source.pick(DIRECTIONS), labels: typeAlternatives(source) };
  const link: Link = source.percent(75)
    ? { kind: "single", relationship }
    : { kind: "variableLength", relationship, bounds: bounds(source, startMatch(source, scope)) };
  const node = source.percent(40)
    ? bound()
    : { labels: source.maybe(50, () => named(source, LABELS)) };
  return { first: bound(), steps: [{ link, node }] };
}
