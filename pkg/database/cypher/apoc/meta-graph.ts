/** The graph of labels and the relationship types between them, with exact counts. */

import {
  EdgeValue,
  isList,
  isMap,
  NodeValue,
  PathValue,
  type Value,
} from "../../../storage/values/index.ts";
import { Reservation } from "../executor/memory.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import type { Procedure } from "../procedure.ts";
import { INTEGER } from "../types.ts";
import { badArgument, Config } from "./config.ts";
import {
  apocFunction,
  apocProcedure,
  type List,
  mapOf,
  NO_ENTRIES,
  type Rows,
  volatile,
} from "./define.ts";
import { FILTER_KEYS, type NameFilter, nameFilter } from "./meta-filter.ts";
import {
  nestedQuery,
  nestedRows,
  nestedValue,
  type Pausing,
  prepareNested,
  quoted,
  withoutPausing,
} from "./nested-query.ts";
import { elementsOf } from "./value-text.ts";
import { endsOf, virtualEdge, virtualNode } from "./virtual.ts";

type Pattern = readonly [start: readonly string[], end: readonly string[], count: number];

/** The number of nodes by label, and the patterns of each relationship type. None is empty. */
interface Census {
  readonly labels: Map<string, number>;
  readonly types: Map<string, Pattern[]>;
}

const countOf = (run: ExecutionState, pattern: string): Pausing<Value> =>
  nestedValue(run, `MATCH ${pattern} RETURN count(*)`);

function* takeCensus(run: ExecutionState, filter: NameFilter): Pausing<Census> {
  const census: Census = { labels: new Map(), types: new Map() };
  for (const label of run.writeSet.labels().filter(filter.hasLabel)) {
    const count = yield* countOf(run, `(:${quoted(label)})`);
    if (count !== 0) census.labels.set(label, count as number);
  }
  for (const type of run.writeSet.edgeTypes().filter(filter.hasType)) {
    const text = `MATCH (a)-[:${quoted(type)}]->(b) RETURN labels(a), labels(b), count(*)`;
    const patterns = yield* nestedQuery(run, text);
    if (patterns.length > 0) census.types.set(type, patterns as unknown as Pattern[]);
  }
  return census;
}

const ENTITY_BYTES = 200;

/** The entities that a query returns or a map lists, with the ends of the relationships. */
export function* entitiesOf(graph: Value, run: ExecutionState): Pausing<(NodeValue | EdgeValue)[]> {
  const entities = new Map<string, NodeValue | EdgeValue>();
  const memory = new Reservation(run.memory);
  const add = (value: Value): void => {
    run.step();
    if (isList(value)) value.forEach(add);
    else if (value instanceof PathValue) add(elementsOf(value));
    if (
      !(value instanceof NodeValue || value instanceof EdgeValue) ||
      entities.has(value.kind + value.id)
    )
      return;
    memory.grow(ENTITY_BYTES);
    entities.set(value.kind + value.id, value);
    if (value instanceof EdgeValue) add(endsOf(value, run));
  };
  if (typeof graph === "string") {
    for (const row of nestedRows(run, prepareNested(run, graph, false), NO_ENTRIES)) {
      if (row === null) yield null;
      else add(row);
    }
  } else if (isMap(graph) && graph.has("nodes"))
    add([graph.get("nodes") ?? null, graph.get("relationships") ?? null]);
  else throw badArgument("graph must be a query, or a map with nodes and optionally relationships");
  memory.release();
  return [...entities.values()];
}

function censusOf(entities: readonly (NodeValue | EdgeValue)[], run: ExecutionState): Census {
  const { labels, types }: Census = { labels: new Map(), types: new Map() };
  for (const entity of entities) {
    if (entity instanceof NodeValue) {
      for (const label of entity.labels) labels.set(label, (labels.get(label) ?? 0) + 1);
      continue;
    }
    const [from, to] = endsOf(entity, run);
    const patterns = types.get(entity.type) ?? [];
    patterns.push([from.labels, to.labels, 1]);
    types.set(entity.type, patterns);
  }
  return { labels, types };
}

/** The relationships of one type: in all, by the label at each end, and which labels they connect. */
function tally(patterns: readonly Pattern[]) {
  const [outgoing, incoming] = [new Map<string, number>(), new Map<string, number>()];
  const targets = new Map<string, Set<string>>();
  let total = 0;
  for (const [starts, ends, count] of patterns) {
    total += count;
    for (const end of ends) incoming.set(end, (incoming.get(end) ?? 0) + count);
    for (const start of starts) {
      outgoing.set(start, (outgoing.get(start) ?? 0) + count);
      const known = targets.get(start) ?? new Set();
      for (const end of ends) known.add(end);
      targets.set(start, known);
    }
  }
  return { total, outgoing, incoming, targets };
}

function metaGraph({ labels, types }: Census, run: ExecutionState): List {
  const nodes = new Map(
    [...labels].map(([name, count]) => [name, virtualNode([name], mapOf({ name, count }), run)]),
  );
  const edges = [...types].flatMap(([type, patterns]) => {
    const { total: count, outgoing, incoming, targets } = tally(patterns);
    return [...nodes].flatMap(([start, from]) =>
      [...(targets.get(start) ?? [])].sort().flatMap((end) => {
        const to = nodes.get(end);
        const properties = mapOf({
          type,
          out: outgoing.get(start) ?? 0,
          in: incoming.get(end) ?? 0,
          count,
        });
        return to === undefined ? [] : [virtualEdge(type, [from, to], properties, run)];
      }),
    );
  });
  return [[...nodes.values()], edges];
}

function* stats(run: ExecutionState): Rows {
  const { labels, types } = yield* takeCensus(run, nameFilter(new Config(null, FILTER_KEYS)));
  const relTypes = new Map<string, number>();
  const relTypesCount = new Map<string, number>();
  for (const [type, patterns] of types) {
    const { total, outgoing, incoming } = tally(patterns);
    relTypesCount.set(type, total);
    relTypes.set(`()-[:${type}]->()`, total);
    for (const [label, count] of outgoing) relTypes.set(`(:${label})-[:${type}]->()`, count);
    for (const [label, count] of incoming) relTypes.set(`()-[:${type}]->(:${label})`, count);
  }
  const summary = {
    labelCount: labels.size,
    relTypeCount: types.size,
    propertyKeyCount: run.writeSet.propertyKeys().length,
    nodeCount: yield* countOf(run, "()"),
    relCount: [...relTypesCount.values()].reduce((sum, count) => sum + count, 0),
    labels,
    relTypes,
  };
  yield [...Object.values(summary), relTypesCount, mapOf(summary)];
}

/** `sample` and `maxRels` only permit an approximation, so the exact result satisfies every valid value. */
function exactConfig<Key extends string>(
  given: Value,
  keys: readonly Key[],
): Config<Key | "sample" | "maxRels"> {
  const config = new Config(given, [...keys, "sample", "maxRels"]);
  config.limit("sample");
  config.limit("maxRels");
  return config;
}

const CONFIG = { config: ["MAP?", NO_ENTRIES] } as const;
const GRAPH = { nodes: "LIST<NODE>", relationships: "LIST<RELATIONSHIP>" };
const DESCRIPTION = "A virtual node for each label, and the relationship types between the labels.";

export const META_GRAPH_PROCEDURES: readonly Procedure[] = [
  ...["graph", "graphSample", "subGraph"].map((name) =>
    apocProcedure(`meta.${name}`, DESCRIPTION, CONFIG, GRAPH, function* ({ config }, run) {
      const filter = nameFilter(exactConfig(config, name === "subGraph" ? FILTER_KEYS : []));
      yield metaGraph(yield* takeCensus(run, filter), run);
    }),
  ),
  apocProcedure(
    "meta.graph.of",
    DESCRIPTION,
    { graph: "ANY", ...CONFIG },
    GRAPH,
    function* ({ graph, config }, run) {
      exactConfig(config, []);
      yield metaGraph(censusOf(yield* entitiesOf(graph, run), run), run);
    },
  ),
  apocProcedure(
    "meta.stats",
    "The number of nodes and relationships, by label and type.",
    {},
    {
      labelCount: "INTEGER",
      relTypeCount: "INTEGER",
      propertyKeyCount: "INTEGER",
      nodeCount: "INTEGER",
      relCount: "INTEGER",
      labels: "MAP",
      relTypes: "MAP",
      relTypesCount: "MAP",
      stats: "MAP",
    },
    (_, run) => stats(run),
  ),
];

/** Without `rels`, a node counts once for each of its labels, as in APOC. */
function* countNodes(
  given: readonly (string | null)[],
  options: Value,
  run: ExecutionState,
): Pausing<number> {
  const config = new Config(options, ["rels", "includeRels"]);
  const labels =
    given.length === 0 ? run.writeSet.labels() : given.flatMap((label) => label?.trim() || []);
  const tests = [...config.strings("rels"), ...config.strings("includeRels")].map((text) => {
    const [, type, arrow] = /^(.*?)([<>]?)$/s.exec(text.trim()) ?? [];
    return `EXISTS { (n)${arrow === "<" ? "<" : ""}-[:${quoted(type ?? "")}]-${arrow === ">" ? ">" : ""}() }`;
  });
  if (tests.length > 0 && labels.length > 0)
    return (yield* countOf(
      run,
      `(n:${labels.map(quoted).join("|")}) WHERE ${tests.join(" OR ")}`,
    )) as number;
  let total = 0;
  for (const label of labels) total += (yield* countOf(run, `(:${quoted(label)})`)) as number;
  return total;
}

export const NODE_COUNT: FunctionDefinition = volatile(
  apocFunction(
    "meta.nodes.count",
    "The number of nodes with some labels.",
    { nodes: ["LIST<STRING?>?", []], ...CONFIG },
    INTEGER,
    ({ nodes, config }, run) => withoutPausing(countNodes(nodes ?? [], config, run), run),
  ),
);
