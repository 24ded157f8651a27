/** Generates the query shapes for which the planner has special access paths and joins. */

import type { Chain, Clause, Comparison, Element, Expression, SingleQuery } from "../query.ts";
import { KEYS, LABELS, TYPES } from "./data.ts";
import {
  binary,
  constant,
  literal,
  predicate,
  property,
  propertyPredicate,
  quotient,
  valueList,
  variable,
} from "./expressions.ts";
import { matchOf } from "./optimizer-shapes.ts";
import { plainItem, projection } from "./projections.ts";
import { namesOf, type Scope, type Source, type Type } from "./source.ts";

const and = (left: Expression, right: Expression) => binary(left, "AND", right);
const or = (left: Expression, right: Expression) => binary(left, "OR", right);

const labeled = (source: Source, name: string, names = LABELS): Element => ({
  variable: name,
  labels: { kind: "name", name: source.pick(names), isDynamic: source.percent(8) },
});

/** A node `n` with a label, and perhaps a relationship `r` to a node `m`. */
function pattern(source: Source, outer: Scope, percent: number): readonly [Chain, Scope] {
  const first = labeled(source, "n");
  const scope = new Map<string, Type>([...outer, ["n", "node"]]);
  if (!source.percent(percent)) return [{ first, steps: [] }, scope];
  const relationship = {
    ...(source.percent(40) ? labeled(source, "r", TYPES) : { variable: "r" }),
    direction: source.pick(["out", "in", "both", "both"]),
  };
  const node = source.percent(60) ? labeled(source, "m") : { variable: "m" };
  scope.set("r", "relationship").set("m", "node");
  return [{ first, steps: [{ link: { kind: "single", relationship }, node }] }, scope];
}

/** Clauses that bind a value `c` in one or several rows, and perhaps its node `o`. */
function outerRows(source: Source): readonly [Clause[], Scope] {
  const scope = new Map<string, Type>([["c", "value"]]);
  const unwind: Clause = {
    kind: "unwind",
    variable: "c",
    list: valueList(source, new Map(), "num"),
  };
  const match = matchOf(undefined, { first: { variable: "o" }, steps: [] });
  if (source.percent(35)) return [[unwind], scope];
  if (source.percent(35)) return [[match, unwind], scope.set("o", "node")];
  const items = [{ alias: "c", value: property("o", source.pick(KEYS)) }];
  const clauses: Clause[] = [
    match,
    { kind: "with", projection: { distinct: false, star: true, items, orderBy: [] } },
  ];
  return [clauses, scope.set("o", "node")];
}

const maybeOuterRows = (source: Source) =>
  source.percent(35) ? outerRows(source) : ([[], new Map() as Scope] as const);

/** Unions of seeks: an OR whose disjuncts test different variables, and often overlap. */
export function disjunctionQuery(source: Source): SingleQuery {
  const [before, outer] = maybeOuterRows(source);
  const [chain, scope] = pattern(source, outer, 75);
  const own = namesOf(scope, "node", "relationship").filter((name) => !outer.has(name));
  const conjunct = () =>
    source.choose(
      [
        4,
        () => binary(property(source.pick(own), source.pick(KEYS)), "=", constant(source, "num")),
      ],
      [4, () => propertyPredicate(source, scope, source.pick(own))],
      [1, () => predicate(source, outer, 0)],
    );
  const disjunct = () => source.several(1, source.pick([1, 2]), conjunct).reduce(and);
  // The OR does not test this relationship, which can therefore follow the union.
  const leaves = source.several(0, 1, (): Chain => {
    const relationship = { variable: "q", direction: source.pick(["out", "both"]) };
    const node = source.percent(50) ? labeled(source, "leaf") : { variable: "leaf" };
    return { first: { variable: "n" }, steps: [{ link: { kind: "single", relationship }, node }] };
  });
  const match = matchOf(source.several(2, 3, disjunct).reduce(or), chain, ...leaves);
  return {
    clauses: [...before, { ...match, optional: source.percent(15) }],
    result: projection(source, scope, true)[0],
  };
}

/** Lists of values for the properties of a composite index. */
export function compositeQuery(source: Source): SingleQuery {
  const [chain, scope] = pattern(source, new Map(), 20);
  const [first, second] = source.pick([
    ["num", "str"],
    ["mix", "num"],
  ]);
  const listed = (key: "num" | "str" | "mix") =>
    source.percent(70)
      ? binary(property("n", key), "IN", valueList(source, new Map(), key))
      : binary(property("n", key), source.pick(["=", "=", ">="]), constant(source, key));
  const [result] = projection(source, scope, true);
  return {
    clauses: [matchOf(and(listed(first), listed(second)), chain)],
    result: source.percent(50) ? result : firstRows(source, scope, property("n", second)),
  };
}

function firstRows(source: Source, scope: Scope, key: Expression): SingleQuery["result"] {
  const values = [key, ...source.several(1, 2, () => plainItem(source, scope, false)[0])];
  const distinct = source.percent(15);
  const keys = [variable("v0"), ...(!distinct && source.percent(50) ? [property("n", "id")] : [])];
  return {
    distinct,
    star: false,
    items: values.map((value, at) => ({ alias: `v${at}`, value })),
    orderBy: keys.map((key) => ({ key, descending: source.percent(50) })),
    skip: source.maybe(25, () => source.pick([1, 2])),
    limit: source.pick([0, 1, 1, 1, 2, 2, 3]),
  };
}

/** Keyset pagination: the first rows after a cursor, in the order of an index. */
export function pageQuery(source: Source): SingleQuery {
  const [before, outer] = maybeOuterRows(source);
  const [chain, scope] = pattern(source, outer, 50);
  const name = source.pick(KEYS);
  const key = property("n", name);
  const cursor = outer.has("c") ? variable("c") : constant(source, name);
  const beyond = binary(key, source.pick([">", ">=", "<", "<="]), cursor);
  const tie = and(binary(key, "=", cursor), propertyPredicate(source, scope, "n"));
  const page = source.pick<Expression>([
    beyond,
    { kind: "isNull", operand: key, negated: true },
    or(beyond, tie),
    or(tie, beyond),
    or({ kind: "isNull", operand: cursor, negated: false }, beyond),
  ]);
  const start = binary(property("m", source.pick(KEYS)), "=", constant(source, "num"));
  const match = matchOf(scope.has("m") && source.percent(60) ? and(page, start) : page, chain);
  return { clauses: [...before, match], result: firstRows(source, scope, key) };
}

/** Outer joins, semi-joins and joins on several keys: a pattern that equalities relate to each row. */
export function correlatedQuery(source: Source): SingleQuery {
  const [before, outer] = outerRows(source);
  const [chain, inner] = pattern(source, outer, 30);
  const equality = () => {
    const key = source.pick(KEYS);
    const other = outer.has("o") && source.percent(70) ? property("o", key) : variable("c");
    return binary(property("n", key), "=", other);
  };
  const others = source.several(0, 1, () => predicate(source, inner, 0));
  const match = matchOf([...source.several(1, 2, equality), ...others].reduce(and), chain);
  if (source.percent(65)) {
    const clauses = [...before, { ...match, optional: source.percent(70) }];
    return { clauses, result: projection(source, inner, true)[0] };
  }
  const name = source.pick(["EXISTS", "COUNT"]);
  const items = [
    { alias: "c", value: variable("c") },
    { alias: "found", value: { kind: "subquery", name, clauses: [match] } satisfies Expression },
  ];
  return { clauses: before, result: { distinct: false, star: false, items, orderBy: [] } };
}

/** A cursor over both properties of a composite index. */
export function compositePageQuery(source: Source): SingleQuery {
  const [chain, scope] = pattern(source, new Map(), 15);
  const names = source.pick([
    ["num", "str"],
    ["mix", "num"],
  ]);
  const keys = names.map((name) => property("n", name));
  const values = names.map((name) => constant(source, name));
  const test = (at: number, ...operators: Comparison[]) =>
    binary(keys[at]!, source.pick(operators), values[at]!);
  const sign = source.pick([">", "<"]);
  const second = test(1, sign, sign, "<=", ">=");
  const where = source.pick([
    or(test(0, sign), and(test(0, "="), second)),
    and(test(0, `${sign}=`), or(test(0, sign), second)),
    and(test(0, "=", `${sign}=`), second),
  ]);
  const descending = source.percent(50);
  const orderBy = keys.map((key) => ({ key, descending: descending === source.percent(85) }));
  const result = { ...firstRows(source, scope, keys[1]!)!, distinct: false, orderBy };
  return { clauses: [matchOf(where, chain)], result };
}

/** A join with a division that must not fail on the nodes that its pattern excludes. */
export function fallibleJoinQuery(source: Source): SingleQuery {
  const outer = matchOf(undefined, { first: labeled(source, "o"), steps: [] });
  const key = source.pick(KEYS);
  const first = { ...labeled(source, "n"), properties: { [key]: property("o", key) } };
  const where = source.pick([
    binary(quotient(source, "n"), source.pick([">", "<=", "<>"]), literal(1n)),
    binary(quotient(source, "n"), "=", property("o", "num")),
    binary(binary(property("n", "num"), "+", literal(0n)), "=", quotient(source, "o")),
  ]);
  const match = { ...matchOf(where, { first, steps: [] }), optional: source.percent(70) };
  const scope: Scope = new Map([
    ["o", "node"],
    ["n", "node"],
  ]);
  return { clauses: [outer, match], result: projection(source, scope, true)[0] };
}
