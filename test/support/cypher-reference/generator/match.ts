/** Generates MATCH clauses. */

import {
  type Chain,
  type Clause,
  type Element,
  type Match,
  type Pattern,
  type Selector,
  variablesOf,
} from "../query.ts";
import { binary, condition, variable } from "./expressions.ts";
import {
  chain,
  declare,
  type MatchState,
  nodePattern,
  predicateChain,
  startMatch,
  variableLength,
} from "./patterns.ts";
import { namesOf, type Scope, type Source, type Subqueries } from "./source.ts";

/** A clause, and the scope after it. */
export type Generated<C = Clause> = readonly [clause: C, scope: Scope];

type Body = Pick<Match, "mode" | "patterns" | "where">;

function pathPattern(source: Source, state: MatchState, body: Chain, pathPercent: number): Pattern {
  const isParenthesized = source.has("parenthesizedPaths") && source.percent(25);
  const parenthesized = isParenthesized
    ? { where: source.maybe(80, () => condition(source, state.scope)) }
    : undefined;
  const variable = source.maybe(pathPercent, () => source.fresh("p"));
  return { variable, chain: body, parenthesized };
}

function plainMatch(source: Source, start: MatchState): Body {
  const modes = ["REPEATABLE ELEMENTS", "REPEATABLE ELEMENTS", "DIFFERENT RELATIONSHIPS"] as const;
  const mode = source.has("matchModes") ? source.maybe(25, () => source.pick(modes)) : undefined;
  const state = { ...start, isBounded: mode === "REPEATABLE ELEMENTS" };
  const count = source.pick([1, 1, 1, 1, 1, 2, 2, 3]);
  const lengths = count === 1 ? [0, 0, 1, 1, 1, 1, 2, 2, 3] : [0, 0, 1, 1, 1, 2];
  let startsAt: string[] | undefined;
  const patterns = Array.from({ length: count }, () => {
    const steps = startsAt?.length === 0 ? 0 : source.pick(lengths);
    const shape = { steps, repetitions: 25, isSelective: false };
    const body = chain(source, state, steps > 0 ? { ...shape, startsAt } : shape);
    if (steps > 0 && !source.has("disconnectedPatterns")) {
      startsAt = variablesOf(body).filter((name) => state.scope.get(name) === "node");
    }
    return pathPattern(source, state, body, 15);
  });
  // Inline predicates must not use the path variables of their own clause.
  for (const { variable } of patterns) if (variable) state.scope.set(variable, "path");
  return { mode, patterns, where: source.maybe(50, () => condition(source, state.scope)) };
}

/** Hides the variables that depend on which path the engine selects. */
function hideChoice(state: MatchState, { chain, variable }: Pattern, isLengthKnown: boolean): void {
  const ends = [chain.first.variable, chain.steps.at(-1)?.node.variable];
  for (const name of state.scope.keys()) {
    if (!state.outer.has(name) && !ends.includes(name)) state.scope.set(name, "undetermined");
  }
  if (variable && isLengthKnown) state.scope.set(variable, "pathOfKnownLength");
}

function shortestFunctionMatch(source: Source, state: MatchState): Body {
  const end = (candidates: string[]): Element => {
    const node = nodePattern(source, { ...state, scope: new Map(state.outer) }, candidates, 50);
    const name = node.variable ?? source.fresh("n");
    state.scope.set(name, "node");
    return { ...node, variable: name };
  };
  const first = end(namesOf(state.outer, "node"));
  const last = end(namesOf(state.outer, "node").filter((name) => name !== first.variable));
  const min = source.pick([0, 1, 1]);
  const link = variableLength(source, state, {
    min,
    max: source.pick([1, 2, 3, Infinity, Infinity]),
  });
  const pattern: Pattern = {
    variable: declare(source, state.scope, "path"),
    chain: { first, steps: [{ link, node: last }] },
    shortestFunction: source.pick(["shortestPath", "allShortestPaths"]),
  };
  // Neo4j refuses to search for a path of at least one relationship from a node to itself.
  const differ = binary(variable(first.variable!), "<>", variable(last.variable!));
  const where = source.percent(40)
    ? binary(differ, "AND", condition(source, state.scope))
    : min === 1
      ? differ
      : undefined;
  if (pattern.shortestFunction === "shortestPath") hideChoice(state, pattern, true);
  return { patterns: [pattern], where };
}

function selector(source: Source): Selector {
  const count = source.pick([1, 2, 2, 3]);
  const paths = source.pick(["", "", " PATH", " PATHS"]);
  return source.pick<Selector>([
    { kind: "all", count, text: `ALL${paths}` },
    { kind: "any", count: 1, text: `ANY${paths}` },
    { kind: "any", count, text: `ANY ${count}${paths}` },
    { kind: "shortest", count: 1, text: `ANY SHORTEST${paths}` },
    { kind: "shortest", count, text: `SHORTEST ${count}${paths}` },
    { kind: "groups", count: 1, text: `ALL SHORTEST${paths}` },
    {
      kind: "groups",
      count,
      text: `SHORTEST ${count}${paths} ${source.pick(["GROUP", "GROUPS"])}`,
    },
  ]);
}

function selectorMatch(source: Source, start: MatchState): Body {
  const mode = source.has("matchModes") && source.percent(15) ? "REPEATABLE ELEMENTS" : undefined;
  const state = { ...start, reusable: [], isBounded: mode !== undefined };
  const steps = source.pick([0, 1, 1, 1, 1, 1, 2, 2, 2, 3]);
  const body = chain(source, state, { steps, repetitions: 65, isSelective: true });
  const pattern = { ...pathPattern(source, state, body, 70), selector: selector(source) };
  if (pattern.variable) state.scope.set(pattern.variable, "path");
  const { kind } = pattern.selector;
  if (kind === "any" || kind === "shortest") hideChoice(state, pattern, kind === "shortest");
  return {
    mode,
    patterns: [pattern],
    where: source.maybe(40, () => condition(source, state.scope)),
  };
}

export function matchClause(source: Source, scope: Scope, optional = false): Generated<Match> {
  const state = startMatch(source, scope);
  const body = source.choose(
    [12, () => plainMatch(source, state)],
    [1, () => shortestFunctionMatch(source, state)],
    [source.has("selectors") && 4, () => selectorMatch(source, state)],
  );
  return [{ kind: "match", optional, ...body }, state.scope];
}

export const SUBQUERIES: Subqueries = {
  clauses(source, scope) {
    const [first, inner] = matchClause(source, scope);
    return source.percent(85)
      ? [first]
      : [first, matchClause(source, inner, source.percent(40))[0]];
  },
  chain: predicateChain,
};
