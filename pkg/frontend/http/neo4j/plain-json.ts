import type { JsonObject, JsonValue } from "../../../base/index.js";
import { fromStored, toJson } from "../../../values/index.js";

/**
 * Converts a row from tagged JSON, in which a key such as `$node` names a value's type, to the
 * plain JSON format of Neo4j's Query API.
 */
export function neo4jRow(row: readonly JsonValue[]): readonly JsonValue[] {
  return row.map(toNeo4j);
}

function toNeo4j(value: JsonValue): JsonValue {
  if (value === null || typeof value !== "object") return value;
  if (Array.isArray(value)) return value.map(toNeo4j);
  const map = value as JsonObject;
  const { $node, $edge, $path } = map as { readonly [tag: string]: JsonObject | undefined };
  if ($node !== undefined) return node($node);
  if ($edge !== undefined) return edge($edge);
  if ($path !== undefined) return path($path);
  const [only] = Object.keys(map);
  if (only !== undefined && /^\$[^$]/.test(only)) return toJson(fromStored(value), "readable");
  return properties(map);
}

function properties(map: JsonObject): JsonObject {
  return Object.fromEntries(
    Object.entries(map).map(([key, item]) => [key.replace(/^\$\$/, "$"), toNeo4j(item)]),
  );
}

const node = ({ id, labels, properties: own }: JsonObject): JsonObject => ({
  elementId: id as string,
  labels: labels as JsonValue,
  properties: properties(own as JsonObject),
});

const edge = ({ id, from, to, type, properties: own }: JsonObject): JsonObject => ({
  elementId: id as string,
  startNodeElementId: from as string,
  endNodeElementId: to as string,
  type: type as string,
  properties: properties(own as JsonObject),
});

/** Converts a path to Neo4j's format: an array of alternating nodes and relationships. */
function path({ nodes, edges }: JsonObject): JsonValue {
  const steps = edges as readonly JsonObject[];
  return (nodes as readonly JsonObject[]).flatMap((one, at) => {
    const step = steps[at];
    return step === undefined ? [node(one)] : [node(one), edge(step)];
  });
}
