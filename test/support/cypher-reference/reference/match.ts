/** Matches patterns from left to right, by trying every node and every relationship. */

import type { Node, Path, Relationship } from "../graph.ts";
import {
  type Bounds,
  type Chain,
  type Element,
  type Expression,
  type Link,
  type Match,
  type Pattern,
  type RelationshipPattern,
  type Selector,
  variablesOf,
} from "../query.ts";
import { type Context, lookUp, type Row } from "./context.ts";
import { evaluate, hasLabels, passes } from "./expressions.ts";
import { equals, groupBy } from "./values.ts";

/** A partial match. */
interface State {
  readonly row: Row;
  /** The path of the current pattern so far. */
  readonly path: Path;
  /** The relationships that the MATCH clause has used, or null if it may repeat them. */
  readonly used: readonly Relationship[] | null;
}

const endOf = ({ path }: State) => path.nodes.at(-1)!;
const lengthOf = ({ path }: State) => path.relationships.length;

/** Returns the state with the element bound to the entity, or nothing if it does not match. */
function bind(element: Element, entity: Node | Relationship, state: State, context: Context) {
  context.step();
  const { variable, labels, properties = {}, where } = element;
  if (variable !== undefined && variable in state.row && state.row[variable] !== entity) return [];
  if (labels && !hasLabels(entity, labels)) return [];
  const row = variable === undefined ? state.row : { ...state.row, [variable]: entity };
  const hasProperties = Object.entries(properties).every(([key, value]) =>
    equals(entity.properties[key] ?? null, evaluate(value, row, context)),
  );
  return hasProperties && passes(where, row, context) ? [{ ...state, row }] : [];
}

/** The node that a relationship leads to. A self loop matches an undirected pattern once. */
function otherEnd(relationship: Relationship, from: Node, { direction }: RelationshipPattern) {
  if (direction !== "in" && relationship.start === from) return relationship.end;
  if (direction !== "out" && relationship.end === from) return relationship.start;
  return undefined;
}

function traverse(pattern: RelationshipPattern, state: State, context: Context): State[] {
  return context.graph.relationships.flatMap((relationship) => {
    const node = otherEnd(relationship, endOf(state), pattern);
    if (node === undefined || state.used?.includes(relationship)) return [];
    const path: Path = {
      kind: "path",
      nodes: [...state.path.nodes, node],
      relationships: [...state.path.relationships, relationship],
    };
    const used = state.used && [...state.used, relationship];
    return bind(pattern, relationship, { row: state.row, path, used }, context);
  });
}

/** Repeats a chain. Each of its variables is bound to a list, with one item per iteration. */
function repeat(
  group: { chain: Chain; where?: Expression | undefined; bounds: Bounds },
  start: State,
  context: Context,
): State[] {
  const variables = variablesOf(group.chain);
  const results: State[] = [];
  const visit = (state: State, iterations: readonly Row[]) => {
    if (iterations.length >= group.bounds.min) {
      const lists = variables.map((name) => [name, iterations.map((row) => lookUp(row, name))]);
      results.push({ ...state, row: { ...start.row, ...Object.fromEntries(lists) } });
    }
    if (iterations.length === group.bounds.max) return;
    for (const next of matchChain(group.chain, { ...state, row: start.row }, context)) {
      if (passes(group.where, next.row, context)) visit(next, [...iterations, next.row]);
    }
  };
  visit(start, []);
  return results;
}

function matchLink(link: Link, state: State, context: Context): State[] {
  if (link.kind === "single") return traverse(link.relationship, state, context);
  if (link.kind === "group") return repeat(link, state, context);
  const single: Link = { kind: "single", relationship: link.relationship };
  const chain = { first: {}, steps: [{ link: single, node: {} }] };
  return repeat({ chain, bounds: link.bounds }, state, context);
}

/** Matches a chain that starts where the path of the state ends. */
function matchChain(chain: Chain, start: State, context: Context): State[] {
  let states: State[] = bind(chain.first, endOf(start), start, context);
  for (const { link, node } of chain.steps) {
    states = states
      .flatMap((state) => matchLink(link, state, context))
      .flatMap((state) => bind(node, endOf(state), state, context));
  }
  return states;
}

/**
 * Selects among the matches of each pair of end nodes. Where the choice is free, any choice will
 * do, because the generator does not use the variables that would reveal it.
 */
function select(states: State[], { kind, count }: Pick<Selector, "kind" | "count">): State[] {
  if (kind === "all") return states;
  return groupBy(states, (state) => [state.path.nodes[0]!, endOf(state)]).flatMap((partition) => {
    const sorted = partition.toSorted((left, right) => lengthOf(left) - lengthOf(right));
    if (kind !== "groups") return sorted.slice(0, count);
    const groups = groupBy(sorted, lengthOf);
    return groups.slice(0, count).flat();
  });
}

function matchPattern(pattern: Pattern, before: Omit<State, "path">, context: Context): State[] {
  const { chain, variable, parenthesized, selector } = pattern;
  const states = context.graph.nodes
    .map((node): Path => ({ kind: "path", nodes: [node], relationships: [] }))
    .flatMap((path) => matchChain(chain, { ...before, path }, context))
    .filter(({ row }) => passes(parenthesized?.where, row, context))
    .map((state) =>
      variable ? { ...state, row: { ...state.row, [variable]: state.path } } : state,
    );
  return selector ? select(states, selector) : states;
}

export function match(clause: Match, input: Row, context: Context): Row[] {
  const used = clause.mode === "REPEATABLE ELEMENTS" ? null : [];
  const [first, ...others] = clause.patterns as [Pattern, ...Pattern[]];
  let states = matchPattern(first, { row: input, used }, context);
  for (const pattern of others) {
    states = states.flatMap((state) => matchPattern(pattern, state, context));
  }
  states = states.filter(({ row }) => passes(clause.where, row, context));
  // Unlike a selector, these functions find the shortest of the paths that satisfy the WHERE.
  if (first.shortestFunction) {
    const kind = first.shortestFunction === "shortestPath" ? "shortest" : "groups";
    states = select(states, { kind, count: 1 });
  }
  if (states.length > 0 || !clause.optional) return states.map(({ row }) => row);
  const variables = clause.patterns.flatMap(({ variable, chain }) => [
    ...(variable ? [variable] : []),
    ...variablesOf(chain),
  ]);
  return [{ ...Object.fromEntries(variables.map((name) => [name, null])), ...input }];
}
