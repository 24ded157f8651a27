/** Generates the query shapes that optimizers treat specially, which random clauses rarely form. */

import type { Chain, Clause, Expression, Item, Match, SingleQuery } from "../query.ts";
import { KEYS, LABELS } from "./data.ts";
import {
  binary,
  call,
  condition,
  constant,
  predicate,
  property,
  propertyPredicate,
  valueList,
  variable,
} from "./expressions.ts";
import { matchClause } from "./match.ts";
import { chain, declare, startMatch } from "./patterns.ts";
import { paging, projection } from "./projections.ts";
import { namesOf, type Scope, type Source } from "./source.ts";

export const matchOf = (where: Expression | undefined, ...chains: Chain[]): Match => ({
  kind: "match",
  optional: false,
  patterns: chains.map((chain) => ({ chain })),
  where,
});

/** Index seeks and ordered index scans: one label, and predicates on its properties. */
export function indexQuery(source: Source): SingleQuery {
  const scope: Scope = new Map([["n", "node"]]);
  const first = propertyPredicate(source, scope, "n");
  const where = source.percent(60)
    ? first
    : binary(first, source.pick(["AND", "AND", "OR"]), propertyPredicate(source, scope, "n"));
  const labels = {
    kind: "name" as const,
    name: source.pick(LABELS),
    isDynamic: source.percent(25),
  };
  const clauses = [matchOf(where, { first: { variable: "n", labels }, steps: [] })];
  const [result] = projection(source, scope, true);
  const isPlain = !result.distinct && result.items.every(({ value }) => value.kind !== "aggregate");
  if (!isPlain || source.percent(40)) return { clauses, result };
  const tested =
    first.kind === "binary" ? first.left : first.kind === "isNull" ? first.operand : first;
  const key = tested.kind === "property" ? tested : property("n", source.pick(KEYS));
  const orderBy = [{ key, descending: source.percent(50) }];
  return { clauses, result: { ...result, orderBy, limit: source.pick([1, 2, 3]) } };
}

/** Predicate pushdown: a filter after WITH, which must stop at a limit and at an optional match. */
export function pushdownQuery(source: Source): SingleQuery {
  const first = matchOf(undefined, { first: { variable: "n" }, steps: [] });
  const outer: Scope = new Map([["n", "node"]]);
  const [second, scope] = source.percent(70)
    ? matchClause(source, outer, source.percent(60))
    : [undefined, outer];
  const page = source.percent(40) ? paging(source, scope, false) : { orderBy: [] };
  const where = propertyPredicate(
    source,
    scope,
    source.pick(namesOf(scope, "node", "relationship")),
  );
  const filter: Clause = {
    kind: "with",
    projection: { distinct: false, star: true, items: [], ...page },
    where,
  };
  return {
    clauses: [first, ...(second ? [second] : []), filter],
    result: projection(source, scope, true)[0],
  };
}

/** Hash joins: two patterns without a common variable, and an equality between them. */
export function joinQuery(source: Source): SingleQuery {
  const side = (lengths: number[]) => {
    const state = startMatch(source, new Map());
    const body = chain(source, state, {
      steps: source.pick(lengths),
      repetitions: 0,
      isSelective: false,
    });
    const name = body.first.variable ?? declare(source, state.scope, "node");
    const key = property(
      source.pick(namesOf(state.scope, "node", "relationship")),
      source.pick(["num", "num", "mix", "mix", "str"]),
    );
    return {
      chain: { ...body, first: { ...body.first, variable: name } },
      scope: state.scope,
      key,
    };
  };
  const isOneClause = source.percent(60);
  const left = side([0, 0, 1]);
  const right = side(isOneClause && !source.has("disconnectedPatterns") ? [0] : [0, 1]);
  const scope = new Map([...left.scope, ...right.scope]);
  const equality = binary(left.key, "=", right.key);
  const where = source.percent(60)
    ? equality
    : binary(equality, "AND", predicate(source, scope, 1));
  const clauses = isOneClause
    ? [matchOf(where, left.chain, right.chain)]
    : [
        matchOf(undefined, left.chain),
        { ...matchOf(where, right.chain), optional: source.percent(50) },
      ];
  return { clauses, result: projection(source, scope, true)[0] };
}

/** Pruning expansion: a repetition of which only the distinct end nodes matter. */
export function reachabilityQuery(source: Source): SingleQuery {
  const state = startMatch(source, new Map());
  const { first, steps } = chain(source, state, { steps: 1, repetitions: 100, isSelective: false });
  const { link, node } = steps[0]!;
  const start = first.variable ?? declare(source, state.scope, "node");
  const end = node.variable ?? declare(source, state.scope, "node");
  const body = {
    first: { ...first, variable: start },
    steps: [{ link, node: { ...node, variable: end } }],
  };
  const clauses = [
    matchOf(
      source.maybe(25, () => condition(source, state.scope)),
      body,
    ),
  ];
  const distinct = source.percent(60);
  const count = {
    kind: "aggregate",
    name: "count",
    distinct: true,
    operand: variable(end),
  } as const;
  const items: Item[] = [{ alias: "reached", value: distinct ? variable(end) : count }];
  if (source.percent(70)) items.push({ alias: "origin", value: variable(start) });
  return { clauses, result: { distinct, star: false, items, orderBy: [] } };
}

/** Ties between shortest paths, of which a bidirectional search finds only one. */
export function shortestTiesQuery(source: Source): SingleQuery {
  const relationship = { direction: source.pick(["out", "both"]) };
  const link = { kind: "variableLength", relationship, bounds: { min: 1, max: 3 } } as const;
  const chain = { first: { variable: "a" }, steps: [{ link, node: { variable: "b" } }] };
  const match: Match = {
    ...matchOf(binary(variable("a"), "<>", variable("b"))),
    patterns: [{ variable: "p", chain, shortestFunction: "allShortestPaths" }],
  };
  const scope: Scope = new Map([
    ["a", "node"],
    ["b", "node"],
    ["p", "path"],
  ]);
  return { clauses: [match], result: projection(source, scope, true)[0] };
}

/** A bound on the length of a path, which becomes the maximum of its quantifiers. */
export function lengthBoundQuery(source: Source): SingleQuery {
  for (;;) {
    const [match, scope] = matchClause(source, new Map());
    const lengths = [
      ...namesOf(scope, "path", "pathOfKnownLength").map((name) => call("length", variable(name))),
      ...namesOf(scope, "path").map((name) => call("size", call("nodes", variable(name)))),
      ...namesOf(scope, "relationships", "nodes").map((name) => call("size", variable(name))),
    ];
    if (lengths.length === 0) continue;
    const [left, right] = source.random.shuffle([
      source.pick(lengths),
      constant(source, source.pick(["id", "num"])),
    ]);
    const where = binary(left!, source.pick(["<", "<=", "=", ">=", ">"]), right!);
    const all = { distinct: false, star: true, items: [], orderBy: [] };
    const clauses: Clause[] = source.percent(30)
      ? [match, { kind: "with", projection: all, where }]
      : [{ ...match, where: match.where ? binary(match.where, "AND", where) : where }];
    return { clauses, result: projection(source, scope, true)[0] };
  }
}

/** A loop that may be equivalent to IN, as a predicate and as a value. */
export function membershipQuery(source: Source): SingleQuery {
  const scope: Scope = new Map([["n", "node"]]);
  const key = source.pick(KEYS);
  const tested = source.pick([
    property("n", key),
    call("coalesce", property("n", key), property("n", "mix")),
  ]);
  const item = source.percent(75)
    ? variable("x")
    : call("coalesce", variable("x"), constant(source, key));
  const [left, right] = source.random.shuffle([tested, item]);
  const value: Expression = {
    kind: "quantifier",
    name: source.pick(["any", "any", "none", "all"]),
    variable: "x",
    list: valueList(source, scope, key),
    where: binary(left!, source.pick(["=", "=", "<>"]), right!),
  };
  const first = { variable: "n", labels: { kind: "name", name: source.pick(LABELS) } } as const;
  const items = [
    { alias: "n", value: variable("n") },
    { alias: "found", value },
  ];
  return {
    clauses: [
      matchOf(
        source.maybe(50, () => value),
        { first, steps: [] },
      ),
    ],
    result: { distinct: false, star: false, items, orderBy: [] },
  };
}
