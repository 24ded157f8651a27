/** Random commands over a small graph, and a naive evaluation of constraints on it. */

import type { JsonValue } from "../../pkg/base/index.ts";
import type { Operation, Properties, SchemaDefinition } from "../../pkg/storage/index.ts";
import type { SeededRandom } from "./index.ts";

/** Nodes and relationships share ids, and labels and types share names, to expose any mix-up. */
export const IDS: readonly string[] = ["a", "b", "c", "d"];
const NAMES = ["A", "B"];

/** A stored value, a name that equal values share, and the type of the value. */
const VALUES: readonly (readonly [stored: JsonValue, equality: string, type: string])[] = [
  [1, "one", "INTEGER"],
  [{ $float: 1 }, "one", "FLOAT"],
  [2, "two", "INTEGER"],
  ["1", "string", "STRING"],
  [[1], "list", "LIST<INTEGER NOT NULL>"],
];
const PROPERTY_TYPES = ["INTEGER", "INTEGER | FLOAT", "STRING | LIST<INTEGER NOT NULL>"];

export interface ModelEntity {
  /** `n:ID` or `e:ID`. */
  readonly key: string;
  /** The labels or the type. */
  readonly names: readonly string[];
  readonly properties: Properties;
}

export function randomDefinition(random: SeededRandom, name: string): SchemaDefinition {
  const type = random.pick(["index", "unique", "exists", "key", "property_type"] as const);
  const isTyped = type === "property_type";
  return {
    name,
    type,
    label: random.pick(NAMES),
    properties: isTyped ? ["p"] : random.pick([["p"], ["p"], ["p", "q"]]),
    ...(random.chance(3, 4) && { entity: "relationship" }),
    ...(isTyped && { propertyType: random.pick(PROPERTY_TYPES) }),
  };
}

export function randomWrite(random: SeededRandom): Operation {
  const [id, from, to] = [random.pick(IDS), random.pick(IDS), random.pick(IDS)];
  const value = (): JsonValue => random.pick(VALUES)[0];
  const names = ["p", "q"].filter(() => random.chance(4, 5));
  const properties = Object.fromEntries(names.map((name) => [name, value()]));
  const putNode: Operation = { op: "put_node", id, labels: [random.pick(NAMES)], properties };
  const putEdge: Operation = { op: "put_edge", id, from, to, type: random.pick(NAMES), properties };
  return random.pick<Operation>([
    ...[putNode, putNode, putNode, putEdge, putEdge, putEdge, putEdge],
    { op: "patch_edge", id, properties: { p: random.chance(1, 4) ? null : value() } },
    random.pick<Operation>([
      { op: "delete_edge", id },
      { op: "delete_node", id, detach: true },
    ]),
  ]);
}

interface Readable {
  getNode(id: string): Promise<{ labels: readonly string[]; properties: Properties } | undefined>;
  getEdge(id: string): Promise<{ type: string; properties: Properties } | undefined>;
}

export async function readEntities(graph: Readable): Promise<ModelEntity[]> {
  const entities: ModelEntity[] = [];
  for (const id of IDS) {
    const [node, edge] = [await graph.getNode(id), await graph.getEdge(id)];
    if (node) entities.push({ key: `n:${id}`, names: node.labels, properties: node.properties });
    if (edge) entities.push({ key: `e:${id}`, names: [edge.type], properties: edge.properties });
  }
  return entities;
}

/** Compares every entity with every other. @returns sorted lines of conflict id and kind */
export function naiveViolations(
  entities: readonly ModelEntity[],
  definitions: Iterable<SchemaDefinition>,
): string[] {
  const found: string[] = [];
  for (const definition of definitions) {
    const prefix = definition.entity === undefined ? "n:" : "e:";
    const members = entities.filter(
      ({ key, names }) => key.startsWith(prefix) && names.includes(definition.label),
    );
    for (const member of members) {
      const kind = violationKind(definition, member, members);
      if (kind !== undefined) found.push(`${member.key}/constraint:${definition.name} ${kind}`);
    }
  }
  return found.sort();
}

function violationKind(
  { type, properties, propertyType = "" }: SchemaDefinition,
  member: ModelEntity,
  members: readonly ModelEntity[],
): string | undefined {
  const valuesOf = (entity: ModelEntity) =>
    properties.map((name) =>
      VALUES.find(([stored]) => JSON.stringify(stored) === JSON.stringify(entity.properties[name])),
    );
  const equality = (entity: ModelEntity): string =>
    valuesOf(entity)
      .map((value) => value?.[1])
      .join();
  const values = valuesOf(member);
  if (values.includes(undefined))
    return type === "exists" || type === "key" ? "not_null_violation" : undefined;
  if (type === "property_type")
    return propertyType.split(" | ").includes(values[0]?.[2] ?? "") ? undefined : "type_violation";
  const isDuplicate = members.some(
    (other) => other.key < member.key && equality(other) === equality(member),
  );
  return isDuplicate && (type === "unique" || type === "key") ? "unique_violation" : undefined;
}
