import {
  type Counters,
  CypherEngine,
  type Procedure,
  type ProcedureField,
  type QueryContext,
} from "../cypher/index.js";
import type { GraphSource } from "../storage/graph-source.js";
import { isMap, parseStoredMap, typeName, type Value } from "../values/index.js";

type Rows = Iterable<readonly Value[] | null>;

/** Without procedures of its own: it runs the few statements below. */
const engine = new CypherEngine();

const quoted = (name: Value) => `\`${String(name).replaceAll("`", "``")}\``;
const labelsOf = (labels: Value) => (labels as readonly Value[]).map((one) => `:${quoted(one)}`);

/** `{a: $name.a, …}`: MERGE takes no parameter for the whole map. */
function entries(name: string, map: Value): string {
  const keys = isMap(map) ? [...map.keys()].map(quoted) : [];
  return `{${keys.map((key) => `${key}: $${name}.${key}`).join(", ")}}`;
}

interface Statement {
  readonly text: string;
  readonly parameters: Readonly<Record<string, Value>>;
}

/** Runs a statement in the transaction of the one that calls. */
function* run(statement: Statement, context: QueryContext, counters: Counters): Rows {
  const parameters = new Map(Object.entries(statement.parameters));
  const execution = engine.prepare(statement.text).start({ ...context, parameters });
  for (;;) {
    const progress = execution.advance();
    if (progress === "end") break;
    yield progress === "row" ? execution.row : null;
  }
  for (const name of Object.keys(counters) as (keyof Counters)[])
    counters[name] += execution.counters[name];
}

function mergeNode([labels = [], own = null, created = null, matched = null]: readonly Value[]) {
  const text = `MERGE (n${labelsOf(labels).join("")} ${entries("own", own)})
    ON CREATE SET n += $created ON MATCH SET n += $matched RETURN n`;
  return { text, parameters: { own, created, matched } };
}

function mergeRelationship(values: readonly Value[]) {
  const [start = null, type = null, own = null, created = null, end = null, matched = null] =
    values;
  const text = `WITH $start AS a, $end AS b MERGE (a)-[r:${quoted(type)} ${entries("own", own)}]->(b)
    ON CREATE SET r += $created ON MATCH SET r += $matched RETURN r`;
  return { text, parameters: { start, own, created, end, matched } };
}

function addLabels([nodes = null, labels = []]: readonly Value[]) {
  const names = labelsOf(labels).join("");
  const set = names === "" ? "" : `SET n${names}`;
  const list = Array.isArray(nodes) ? nodes : [nodes];
  return { text: `UNWIND $list AS n WITH n ${set} RETURN n`, parameters: { list } };
}

function writing(
  name: string,
  column: ProcedureField,
  given: readonly ProcedureField[],
  make: (values: readonly Value[]) => Statement,
): Procedure {
  return {
    name,
    arguments: given,
    columns: [column],
    mode: "write",
    call: (values, context, counters) => run(make(values), context, counters),
  };
}

/** So many nodes of a label, and edges of a node, tell what the others are like. */
const SAMPLED_NODES = 1_000;
const SAMPLED_EDGES = 100;
const PAGE = 100;

interface Field {
  readonly label: string;
  readonly property: string;
  readonly type: string;
  readonly elementType: "node" | "relationship";
  readonly other: Set<string>;
  count: number;
}

/** What nodes and relationships hold, and which ones belong together. */
class Overview {
  readonly #fields = new Map<string, Field>();
  readonly #source: GraphSource;

  constructor(source: GraphSource) {
    this.#source = source;
  }

  *read(): Rows {
    for (const label of this.#source.labels()) {
      let after: string | undefined;
      for (let seen = 0; seen < SAMPLED_NODES; seen += PAGE) {
        const nodes = this.#source.nodesByLabel(label, { after, limit: PAGE });
        for (const { id, properties } of nodes) {
          this.#properties("node", label, properties);
          this.#edges(label, id);
        }
        yield null;
        if (nodes.length < PAGE) break;
        after = nodes.at(-1)?.id;
      }
    }
    for (const { label, property, type, elementType, other, count } of this.#fields.values())
      yield [label, property, count, type, type === "LIST", [...other].sort(), elementType];
  }

  #properties(elementType: Field["elementType"], label: string, text: string): void {
    for (const [property, value] of parseStoredMap(text))
      this.#field({ label, property, type: metaType(value), elementType });
  }

  #edges(label: string, id: string): void {
    const edges = this.#source.edgesOf(id, { direction: "out" }, { limit: SAMPLED_EDGES });
    for (const { type, to, properties } of edges) {
      const field = { label, property: type, type: "RELATIONSHIP", elementType: "node" } as const;
      const { other } = this.#field(field);
      for (const name of this.#source.node(to)?.labels ?? []) other.add(name);
      this.#properties("relationship", type, properties);
    }
  }

  #field(field: Omit<Field, "other" | "count">): Field {
    const key = JSON.stringify([field.elementType, field.label, field.property]);
    const known = this.#fields.get(key) ?? { ...field, other: new Set(), count: 0 };
    this.#fields.set(key, known);
    known.count += 1;
    return known;
  }
}

/** `DATE_TIME` and `LOCAL_DATE_TIME` there. */
const metaType = (value: Value) =>
  typeName(value).replace("ZONED ", "").replace("DATETIME", "DATE_TIME").replace(" ", "_");

const MAP = (name: string): ProcedureField => ({ name, type: "MAP", default: new Map() });

/**
 * The procedures of Neo4j's APOC library through which programs that build graphs from text learn what
 * is there and write what they found. Labels and types come as values there, not in the query.
 */
export const APOC: readonly Procedure[] = [
  {
    name: "apoc.meta.data",
    arguments: [],
    columns: [
      { name: "label", type: "STRING" },
      { name: "property", type: "STRING" },
      { name: "count", type: "INTEGER" },
      { name: "type", type: "STRING" },
      { name: "array", type: "BOOLEAN" },
      { name: "other", type: "LIST<STRING>" },
      { name: "elementType", type: "STRING" },
    ],
    call: (_values, { writeSet: draft }) => new Overview(draft.source).read(),
  },
  writing(
    "apoc.merge.node",
    { name: "node", type: "NODE" },
    [
      { name: "labels", type: "LIST<STRING>" },
      { name: "identProps", type: "MAP" },
      MAP("onCreateProps"),
      MAP("onMatchProps"),
    ],
    mergeNode,
  ),
  writing(
    "apoc.merge.relationship",
    { name: "rel", type: "RELATIONSHIP" },
    [
      { name: "startNode", type: "NODE" },
      { name: "relType", type: "STRING" },
      { name: "identProps", type: "MAP" },
      { name: "onCreateProps", type: "MAP" },
      { name: "endNode", type: "NODE" },
      MAP("onMatchProps"),
    ],
    mergeRelationship,
  ),
  writing(
    "apoc.create.addLabels",
    { name: "node", type: "NODE" },
    [
      { name: "nodes", type: "ANY" },
      { name: "labels", type: "LIST<STRING>" },
    ],
    addLabels,
  ),
];
