import type { QuerySource, SourceEdge, SourceNode } from "../../../storage/graph-source.ts";
import {
  EdgeValue,
  NodeValue,
  parseStoredMap,
  plainName,
  typeName,
  type Value,
} from "../../../storage/values/index.ts";
import type { Procedure, ProcedureField, QueryContext } from "../../cypher/index.ts";
import { RESOLVE_CONFLICT } from "./conflict-catalog.ts";
import { SERVER_PROCEDURES } from "./server-procedures.ts";

const PAGE = 256;

type Rows = Iterable<readonly Value[] | null>;

function procedure(
  name: string,
  columns: Readonly<Record<string, string>>,
  call: (context: QueryContext, values: readonly Value[]) => Rows,
  given: readonly ProcedureField[] = [],
): Procedure {
  return {
    name,
    arguments: given,
    columns: Object.entries(columns).map(([column, type]) => ({ name: column, type })),
    mode: "read",
    call: (values, context) => call(context, values),
  };
}

const eachOf = (texts: readonly string[]): Rows => texts.map((text) => [text]);

function* whileFilling(
  context: QueryContext,
  index: string | undefined,
  seconds: Value = null,
): Rows {
  while (context.isFilling?.(index, Number(seconds))) yield null;
}

/** The procedures that clients call when they connect, or to learn what a graph holds. */
export const PROCEDURES: readonly Procedure[] = [
  ...SERVER_PROCEDURES,
  RESOLVE_CONFLICT,
  procedure("db.labels", { label: "STRING" }, ({ writeSet }) => eachOf(writeSet.source.labels())),
  procedure("db.relationshipTypes", { relationshipType: "STRING" }, ({ writeSet }) =>
    eachOf(writeSet.source.edgeTypes()),
  ),
  procedure("db.propertyKeys", { propertyKey: "STRING" }, ({ writeSet }) =>
    eachOf(writeSet.source.propertyKeys()),
  ),
  procedure(
    "db.awaitIndexes",
    {},
    (context, [seconds]) => whileFilling(context, undefined, seconds),
    [{ name: "timeOutSeconds", type: "INTEGER", default: 300 }],
  ),
  procedure(
    "db.awaitIndex",
    {},
    (context, [name, seconds]) => whileFilling(context, String(name), seconds),
    [
      { name: "indexName", type: "STRING" },
      { name: "timeOutSeconds", type: "INTEGER", default: 300 },
    ],
  ),
  procedure(
    "db.schema.nodeTypeProperties",
    {
      nodeType: "STRING",
      nodeLabels: "LIST<STRING>",
      propertyName: "STRING?",
      propertyTypes: "LIST<STRING>?",
      mandatory: "BOOLEAN",
    },
    function* ({ writeSet }) {
      const kinds = new Kinds();
      yield* paged<SourceNode>(
        (after) => writeSet.source.nodes({ after: after?.id, limit: PAGE }),
        ({ labels, properties }) =>
          kinds.add(labels.map((one) => `:\`${one}\``).join(""), labels, properties),
      );
      yield* kinds.rows((kind, labels) => [kind, labels]);
    },
  ),
  procedure(
    "db.schema.relTypeProperties",
    {
      relType: "STRING",
      propertyName: "STRING?",
      propertyTypes: "LIST<STRING>?",
      mandatory: "BOOLEAN",
    },
    function* ({ writeSet }) {
      const kinds = new Kinds();
      yield* paged<SourceEdge>(
        (after) => writeSet.source.edges(undefined, { after: after?.id, limit: PAGE }),
        ({ type, properties }) => kinds.add(`:\`${type}\``, [type], properties),
      );
      yield* kinds.rows((kind) => [kind]);
    },
  ),
  procedure(
    "db.schema.visualization",
    { nodes: "LIST<NODE>", relationships: "LIST<RELATIONSHIP>" },
    ({ writeSet }) => schemaGraph(writeSet.source),
  ),
];

/** Visits every entity, and pauses after each page. */
function* paged<T>(
  page: (after: T | undefined) => readonly T[],
  visit: (entity: T) => void,
): Iterable<null> {
  let after: T | undefined;
  do {
    const entities = page(after);
    for (const entity of entities) visit(entity);
    after = entities.length < PAGE ? undefined : entities.at(-1);
    yield null;
  } while (after !== undefined);
}

/** A node per label, and a relationship per type that connects two labels. */
function* schemaGraph(source: QuerySource): Rows {
  const labels = source.labels();
  const idOf = new Map(labels.map((label, at) => [label, String(-1 - at)]));
  const definitions = source
    .definitions()
    .filter(({ entity }) => entity === undefined)
    .map((one) => ({ ...one, properties: one.properties.map(plainName) }));
  const indexes = [
    ...source.indexes().map(({ label, property }) => ({ label, properties: [property] })),
    ...definitions.filter(({ type }) => type === "index"),
  ];
  const constraints = definitions.filter(({ type }) => type !== "index");
  const nodes = labels.map((label) => {
    const textsOf = (
      all: readonly { readonly label: string; readonly properties: readonly string[] }[],
    ) => all.filter((one) => one.label === label).map(({ properties }) => properties.join(","));
    const properties = new Map<string, Value>([
      ["name", label],
      ["indexes", textsOf(indexes)],
      ["constraints", textsOf(constraints)],
    ]);
    return new NodeValue(idOf.get(label) as string, [label], properties);
  });
  const edges = new Map<string, EdgeValue>();
  const labelsOf = (id: string) => source.node(id)?.labels ?? [];
  yield* paged<SourceEdge>(
    (after) => source.edges(undefined, { after: after?.id, limit: PAGE }),
    ({ type, from, to }) => {
      const ends = labelsOf(to).map((label) => idOf.get(label) as string);
      for (const start of labelsOf(from).map((label) => idOf.get(label) as string)) {
        for (const end of ends) {
          const key = JSON.stringify([type, start, end]);
          if (edges.has(key)) continue;
          const id = String(-1 - edges.size);
          edges.set(key, new EdgeValue(id, type, start, end, new Map([["name", type]])));
        }
      }
    },
  );
  yield [nodes, [...edges.values()]];
}

interface Kind {
  readonly names: readonly string[];
  count: number;
  readonly properties: Map<string, { readonly types: Set<string>; count: number }>;
}

/** The property types of the entities, grouped by their labels or type. */
class Kinds {
  readonly #kinds = new Map<string, Kind>();

  add(kind: string, names: readonly string[], text: string): void {
    const known = this.#kinds.get(kind) ?? { names, count: 0, properties: new Map() };
    this.#kinds.set(kind, known);
    known.count += 1;
    for (const [name, value] of parseStoredMap(text)) {
      const property = known.properties.get(name) ?? { types: new Set<string>(), count: 0 };
      known.properties.set(name, property);
      property.count += 1;
      property.types.add(propertyType(value));
    }
  }

  *rows(head: (kind: string, names: readonly string[]) => readonly Value[]): Iterable<Value[]> {
    for (const [kind, { names, count, properties }] of this.#kinds) {
      const own = head(kind, names);
      if (properties.size === 0) yield [...own, null, null, false];
      for (const [name, { types, count: having }] of properties) {
        yield [...own, name, [...types].sort(), having === count];
      }
    }
  }
}

const SCHEMA_TYPES: Readonly<Record<string, string>> = {
  INTEGER: "Long",
  FLOAT: "Double",
  "LOCAL TIME": "LocalTime",
  "ZONED TIME": "Time",
  "LOCAL DATETIME": "LocalDateTime",
  "ZONED DATETIME": "DateTime",
};

/** As Neo4j's schema procedures call it: `String`, `Long`, `StringArray` … */
function propertyType(value: Value): string {
  if (Array.isArray(value)) return `${value.length === 0 ? "Any" : propertyType(value[0])}Array`;
  const name = typeName(value);
  return SCHEMA_TYPES[name] ?? `${name.charAt(0)}${name.slice(1).toLowerCase()}`;
}
