/** `apoc.meta.data` and `apoc.meta.schema`: two presentations of a `MetaSurvey`. */

import type { Value, ValueMap } from "../../../storage/values/index.ts";
import type { CatalogRow } from "../context.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { Procedure } from "../procedure.ts";
import { fields, optionalMap } from "./config.ts";
import { mapOf, type Rows } from "./define.ts";
import { resolveEntities } from "./graph-access.ts";
import { entitiesOf } from "./meta-graph.ts";
import { MetaSurvey, type PropertyUses, type RelationshipUse } from "./meta-survey.ts";
import { nestedValue, type Pausing, quoted } from "./nested-query.ts";

type ElementType = "node" | "relationship";

const COLUMNS = fields({
  label: "STRING",
  property: "STRING",
  count: "INTEGER",
  unique: "BOOLEAN",
  index: "BOOLEAN",
  existence: "BOOLEAN",
  type: "STRING",
  array: "BOOLEAN",
  sample: "LIST<ANY>?",
  left: "INTEGER",
  right: "INTEGER",
  other: "LIST<STRING>",
  otherLabels: "LIST<STRING>",
  elementType: "STRING",
});

const DEFAULTS: CatalogRow = {
  unique: false,
  index: false,
  existence: false,
  left: 0,
  right: 0,
  other: [],
  otherLabels: [],
};

/** Describes the properties of labels and types, with the indexes and constraints on them. */
function propertyDescriber({ context: { catalog } }: ExecutionState) {
  const [indexes, constraints] = [catalog?.indexes?.() ?? [], catalog?.constraints?.() ?? []];
  return (elementType: ElementType, label: string, uses: PropertyUses | undefined) =>
    [...(uses ?? [])].map(([property, { type, count, labels }]) => {
      const covers = (rule: CatalogRow): boolean =>
        rule.entityType === elementType.toUpperCase() &&
        ((rule.labelsOrTypes ?? []) as Value[]).includes(label) &&
        ((rule.properties ?? []) as Value[]).includes(property);
      const kinds = constraints.filter(covers).map((rule) => String(rule.type));
      const unique = kinds.some((kind) => /(UNIQUENESS|KEY)$/.test(kind));
      const existence = kinds.some((kind) => /(EXISTENCE|KEY)$/.test(kind));
      const otherLabels = unique ? labels.filter((other) => other !== label) : [];
      const [index, array] = [indexes.some(covers), type === "LIST"];
      return {
        label,
        property,
        count,
        unique,
        index,
        existence,
        type,
        array,
        otherLabels,
        elementType,
      };
    });
}

function relationshipFields({ nodes, outgoing, incoming, endLabels }: RelationshipUse): CatalogRow {
  return {
    count: nodes,
    type: "RELATIONSHIP",
    array: outgoing > nodes,
    left: Math.floor(outgoing / nodes),
    right: Math.floor(incoming / nodes),
    other: [...endLabels],
  };
}

function dataRows({ labels, types }: MetaSurvey, run: ExecutionState): CatalogRow[] {
  const describe = propertyDescriber(run);
  const ofTypes = run.writeSet.edgeTypes().flatMap((type) => [
    ...[...labels].flatMap(([property, { relationships }]) => {
      const use = relationships.get(type);
      const head = { label: type, property, elementType: "relationship" };
      return use === undefined ? [] : [{ ...head, ...relationshipFields(use) }];
    }),
    ...describe("relationship", type, types.get(type)),
  ]);
  const ofLabels = [...labels].flatMap(([label, { relationships, properties }]) => [
    ...[...relationships].map(([property, use]) => ({
      label,
      property,
      elementType: "node",
      ...relationshipFields(use),
    })),
    ...describe("node", label, properties),
  ]);
  return [...ofTypes, ...ofLabels];
}

/** Of a type that a label has in both directions, APOC lists only the outgoing one. */
function relationshipsOf(
  label: string,
  { labels }: MetaSurvey,
  propertiesOf: (type: string) => ValueMap,
): ValueMap {
  const found = new Map<string, { direction: string; count: number; labels: string[] }>();
  for (const [type, { incoming, endLabels }] of labels.get(label)?.relationships ?? [])
    found.set(type, { direction: "out", count: incoming, labels: [...endLabels] });
  for (const [start, { relationships }] of labels) {
    for (const [type, { outgoing, endLabels }] of relationships) {
      if (!endLabels.has(label)) continue;
      const known = found.get(type) ?? { direction: "in", count: outgoing, labels: [] };
      if (known.direction === "in") known.labels.push(start);
      found.set(type, known);
    }
  }
  return new Map(
    [...found].map(([type, use]) => [type, mapOf({ ...use, properties: propertiesOf(type) })]),
  );
}

function* schemaOf(survey: MetaSurvey, run: ExecutionState): Pausing<ValueMap> {
  const describe = propertyDescriber(run);
  const propertiesOf = (name: string): ValueMap =>
    new Map(
      describe("relationship", name, survey.types.get(name)).map(
        ({ property, type, array, existence, index }) => [
          property,
          mapOf({ type, array, existence, indexed: index }),
        ],
      ),
    );
  const schema = new Map<string, Value>();
  for (const [label, { count, properties: uses }] of survey.labels) {
    const described = describe("node", label, uses);
    const properties = new Map(
      described.map(({ property, type, index, unique, existence }) => [
        property,
        mapOf({ type, indexed: index, unique, existence }),
      ]),
    );
    const labels = described.findLast(({ unique }) => unique)?.otherLabels ?? [];
    const relationships = relationshipsOf(label, survey, propertiesOf);
    schema.set(label, mapOf({ type: "node", count, labels, properties, relationships }));
  }
  for (const type of run.writeSet.edgeTypes()) {
    const count = yield* nestedValue(run, `MATCH ()-[r:${quoted(type)}]->() RETURN count(r)`);
    const name = survey.labels.has(type) ? `${type} (RELATIONSHIP)` : type;
    if (count !== 0)
      schema.set(name, mapOf({ type: "relationship", count, properties: propertiesOf(type) }));
  }
  return schema;
}

function* dataOf(survey: MetaSurvey, run: ExecutionState): Rows {
  for (const row of dataRows(yield* survey.read(), run))
    yield COLUMNS.map(({ name }) => row[name] ?? DEFAULTS[name] ?? null);
}

export const META_DATA_PROCEDURES: readonly Procedure[] = [
  {
    name: "apoc.meta.data",
    description: "The properties and relationships of each label and type, from a sample.",
    arguments: [optionalMap("config")],
    columns: COLUMNS,
    call: ([config], _context, _counters, run) => dataOf(new MetaSurvey(run, config), run),
  },
  {
    name: "apoc.meta.data.of",
    description: "Like apoc.meta.data, for the entities of a query or a map.",
    arguments: [...fields({ graph: "ANY" }), optionalMap("config")],
    columns: COLUMNS,
    *call([graph = null, config], _context, _counters, run) {
      const entities = yield* entitiesOf(graph, run);
      const nodes = yield* resolveEntities(
        run,
        "node",
        entities.filter(({ kind }) => kind === "node"),
      );
      const edges = yield* resolveEntities(
        run,
        "edge",
        entities.filter(({ kind }) => kind === "edge"),
      );
      yield* dataOf(new MetaSurvey(run, config, { nodes, edges: new Set(edges) }), run);
    },
  },
  {
    name: "apoc.meta.schema",
    description: "A map that describes each label and type, from a sample.",
    arguments: [optionalMap("config")],
    columns: fields({ value: "MAP" }),
    *call([config], _context, _counters, run) {
      yield [yield* schemaOf(yield* new MetaSurvey(run, config).read(), run)];
    },
  },
];
