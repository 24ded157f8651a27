/** Generates writes whose effect does not depend on the order of rows. */

import type { Graph } from "../graph.ts";
import type { Chain, Clause, Element, Labels, Query, Write } from "../query.ts";
import { DATA_KEYS, generateLabels, generateProperties, LABELS, TYPES, valueFor } from "./data.ts";
import { binary, ENTITIES, literal, property, using } from "./expressions.ts";
import type { Generated } from "./match.ts";
import { queryOf, readingClauses, singleQuery } from "./queries.ts";
import type { Scope, Source } from "./source.ts";

type Entity = Graph["nodes" | "relationships"][number];

const matching = (...chains: Chain[]): Clause => ({
  kind: "match",
  optional: false,
  patterns: chains.map((chain) => ({ chain })),
});

const withIdOf = (variable: string, entity: Entity): Element => ({
  variable,
  properties: { id: literal(entity.properties.id ?? null) },
});

function newProperties(source: Source, entities: readonly Entity[]): Element["properties"] {
  const id = Math.max(-1, ...entities.map(({ properties }) => Number(properties.id))) + 1;
  const entries = Object.entries(generateProperties(source, id));
  return Object.fromEntries(entries.map(([key, value]) => [key, literal(value)]));
}

/** Creates a node, a relationship, or both. */
function creation(source: Source, graph: Graph): Clause[] {
  const [first, second] = generateLabels(source).map((name): Labels => ({ kind: "name", name }));
  const labels: Labels | undefined =
    first && second ? { kind: ":", left: first, right: second } : first;
  const node = { labels, properties: newProperties(source, graph.nodes) };
  if (graph.nodes.length === 0 || source.percent(15)) {
    return [{ kind: "create", chains: [{ first: node, steps: [] }] }];
  }
  const relationship = {
    direction: source.pick(["in", "out"]),
    labels: { kind: "name" as const, name: source.pick(TYPES) },
    properties: newProperties(source, graph.relationships),
  };
  const existing = (name: string) => ({
    first: withIdOf(name, source.pick(graph.nodes)),
    steps: [],
  });
  const isToNewNode = source.percent(35);
  const step = {
    link: { kind: "single" as const, relationship },
    node: isToNewNode ? node : { variable: "b" },
  };
  return [
    isToNewNode ? matching(existing("a")) : matching(existing("a"), existing("b")),
    { kind: "create", chains: [{ first: { variable: "a" }, steps: [step] }] },
  ];
}

/** Binds `a` to one entity. */
function oneEntity(source: Source, entity: Entity): Generated<Clause[]> {
  const element = withIdOf("a", entity);
  const relationship = { ...element, direction: source.pick(["in", "out"]) };
  const chain: Chain =
    entity.kind === "node"
      ? { first: element, steps: [] }
      : { first: {}, steps: [{ link: { kind: "single", relationship }, node: {} }] };
  return [[matching(chain)], new Map([["a", entity.kind]])];
}

/** An update that has the same effect however often it is applied. */
function idempotentUpdate(source: Source, scope: Scope): Write[] {
  const key = source.pick(DATA_KEYS);
  const value = literal(source.percent(10) ? null : valueFor(source, key));
  const label = source.pick(LABELS);
  return source.choose<Write[]>(
    using(source, scope, ENTITIES, 12, (variable) => [
      { kind: "setProperty", variable, values: { [key]: value } },
    ]),
    using(source, scope, ENTITIES, 3, (variable) => [{ kind: "removeProperty", variable, key }]),
    using(source, scope, ["node"], 6, (variable) => [{ kind: "setLabel", variable, label }]),
    using(source, scope, ["node"], 4, (variable) => [{ kind: "removeLabel", variable, label }]),
    [1, () => []],
  );
}

function changeOfOne(source: Source, entity: Entity): Clause[] {
  const [clauses, scope] = oneEntity(source, entity);
  const old = property("a", "num");
  const values = { num: binary(old, "+", literal(1n)), mix: old };
  const writes = source.choose<Write[]>(
    [5, () => idempotentUpdate(source, scope)],
    [1, () => [{ kind: "setProperty", variable: "a", values }]],
    [3, () => [{ kind: "delete", variable: "a", detach: entity.kind === "node" }]],
  );
  return [...clauses, ...writes];
}

function changeOfMany(source: Source): Clause[] {
  const [clauses, scope] = readingClauses(source, 2);
  return [...clauses, ...idempotentUpdate(source, scope)];
}

/** Reduces the rows to one, so that the rest of the statement reads its writes once. */
const COUNT_ROWS: Clause = {
  kind: "with",
  projection: {
    distinct: false,
    star: false,
    items: [{ alias: "written", value: { kind: "aggregate", name: "count", distinct: false } }],
    orderBy: [],
  },
};

export function writeQuery(source: Source, graph: Graph): Query {
  const entities = [...graph.nodes, ...graph.relationships];
  const clauses = source.choose(
    [entities.length < 20 && 3, () => creation(source, graph)],
    [entities.length > 0 && 5, () => changeOfOne(source, source.pick(entities))],
    [2, () => changeOfMany(source)],
  );
  const endsWithRead = ["match", "unwind", "with", "paging"].includes(clauses.at(-1)!.kind);
  if (!endsWithRead && source.percent(70)) return queryOf({ clauses });
  const rest = singleQuery(source, 1);
  return queryOf({ ...rest, clauses: [...clauses, COUNT_ROWS, ...rest.clauses] });
}
