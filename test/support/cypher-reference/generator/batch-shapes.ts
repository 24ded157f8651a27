/** Generates the query shapes for which batches have special operators. */

import type {
  Chain,
  Element,
  Expression,
  Item,
  Labels,
  Projection,
  SingleQuery,
} from "../query.ts";
import { KEYS, LABELS, TYPES } from "./data.ts";
import { property, propertyPredicate, variable } from "./expressions.ts";
import { matchOf } from "./optimizer-shapes.ts";
import { projection } from "./projections.ts";
import type { Scope, Source, Type } from "./source.ts";

const named = (name: string): Labels => ({ kind: "name", name });

/** Single relationships `hop1`, `hop2` and so on between some nodes, and perhaps a predicate. */
function hops(
  source: Source,
  nodes: readonly string[],
): readonly [Chain, Scope, Expression | undefined] {
  const scope = new Map<string, Type>(nodes.map((name) => [name, "node"]));
  const [first, ...others] = nodes.map(
    (name): Element => ({
      variable: name,
      labels: source.maybe(20, () => named(source.pick(LABELS))),
    }),
  );
  const steps = others.map((node, at) => {
    const labels = source.choose<Labels | undefined>(
      [1, () => undefined],
      [2, () => named(source.pick(TYPES))],
      [2, () => ({ kind: "|", left: named("R"), right: named("S") })],
    );
    const direction = source.pick(["out", "in", "both"]);
    const relationship = { variable: `hop${at + 1}`, labels, direction };
    scope.set(relationship.variable, "relationship");
    return { link: { kind: "single", relationship } as const, node };
  });
  const where = source.maybe(45, () =>
    propertyPredicate(source, scope, source.pick([...scope.keys()])),
  );
  return [{ first: first!, steps }, scope, where];
}

/** Intersections: a cycle of two to four relationships. */
export function cycleQuery(source: Source): SingleQuery {
  const nodes = ["a", "b", "c", "d"].slice(0, source.pick([2, 3, 3, 4]));
  const [chain, scope, where] = hops(source, [...nodes, "a"]);
  return { clauses: [matchOf(where, chain)], result: projection(source, scope, true)[0] };
}

/** A last hop that is only counted: the groups and the other aggregates read the first node. */
export function countQuery(source: Source): SingleQuery {
  const nodes = ["a", "b", "c", "d"].slice(0, source.pick([2, 3, 3, 4]));
  const [chain, , where] = hops(source, nodes);
  return { clauses: [matchOf(where, chain)], result: counts(source, nodes) };
}

/** Each hop is a clause, so two may be the same relationship unless a comparison excludes that. */
export function comparedHopsQuery(source: Source): SingleQuery {
  const nodes = ["a", "b", "c", "d", "e"].slice(0, source.pick([3, 4, 4, 4, 5]));
  const [{ steps }, scope] = hops(source, nodes);
  const clauses = steps.map((step, at) => {
    let where: Expression | undefined;
    for (let earlier = 0; earlier < at; earlier += 1) {
      if (!source.percent(at === steps.length - 1 ? 90 : 20)) continue;
      const [left, right] = source.random
        .shuffle([at, earlier])
        .map((n) => variable(`hop${n + 1}`));
      const operator = source.percent(90) ? "<>" : "=";
      const test: Expression = { kind: "binary", operator, left: left!, right: right! };
      where = where ? { kind: "binary", operator: "AND", left: where, right: test } : test;
    }
    const first = { variable: source.pick(nodes.slice(0, at + 1)) };
    return matchOf(where, { first, steps: [step] });
  });
  const result = source.percent(85) ? counts(source, nodes) : projection(source, scope, true)[0];
  return { clauses, result };
}

function counts(source: Source, nodes: readonly string[]): Projection {
  const operand = source.maybe(40, () => variable(source.pick(nodes)));
  const items: Item[] = [
    { alias: "matches", value: { kind: "aggregate", name: "count", distinct: false, operand } },
  ];
  const read = () => property("a", source.pick(KEYS));
  if (source.percent(50)) items.push({ alias: "grouped", value: read() });
  if (source.percent(30)) {
    const name = source.pick(["count", "min", "max", "sum"]);
    const value = name === "sum" ? property("a", "num") : read();
    const distinct = source.percent(40);
    items.push({ alias: "other", value: { kind: "aggregate", name, distinct, operand: value } });
  }
  return { distinct: false, star: false, items, orderBy: [] };
}
