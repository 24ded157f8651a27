import { type JsonObject, type JsonValue, numberLiteral } from "../../../../base/index.ts";
import { setOwn } from "../../../../storage/values/stored.ts";
import { withSeconds } from "../../../../storage/values/temporal/instants.ts";
import { pointText } from "./value-text.ts";

/** The media types of Neo4j's typed JSON, in which every value carries its type. */
export const TYPED_JSON = /^application\/vnd\.neo4j\.query(\.v1\.[01])?(\+json)?(?=\s*(;|$))/i;

/** Builds a typed value, such as `{"$type": "Integer", "_value": "1"}`. */
const typed = (type: string, value: JsonValue): JsonObject => ({ $type: type, _value: value });

const TYPE_OF_TAG: Readonly<Record<string, string>> = {
  $int: "Integer",
  $float: "Float",
  $date: "Date",
  $time: "Time",
  $localtime: "LocalTime",
  $localdatetime: "LocalDateTime",
  $datetime: "OffsetDateTime",
  $duration: "Duration",
  $bytes: "Base64",
};

/** @param value in this project's tagged JSON, in which a key such as `$node` names the type */
export function toTyped(value: JsonValue): JsonObject {
  if (value === null) return typed("Null", null);
  if (typeof value === "boolean") return typed("Boolean", value);
  if (typeof value === "string") return typed("String", value);
  if (typeof value === "number")
    return typed(Number.isSafeInteger(value) ? "Integer" : "Float", numberLiteral(value));
  if (Array.isArray(value)) return typed("List", value.map(toTyped));
  const map = value as JsonObject;
  const [only] = Object.keys(map);
  if (only === undefined || !/^\$[^$]/.test(only)) return typed("Map", properties(map));
  const content = map[only] as JsonValue;
  if (only === "$node") return node(content as JsonObject);
  if (only === "$edge") return edge(content as JsonObject);
  if (only === "$path") return path(content as JsonObject);
  if (only === "$point") return typed("Point", pointText(content as readonly number[]));
  const text = withSeconds(String(content));
  const isZoned = only === "$datetime" && text.endsWith("]");
  return typed(isZoned ? "ZonedDateTime" : (TYPE_OF_TAG[only] as string), text);
}

function properties(map: JsonObject): JsonObject {
  const typedMap: Record<string, JsonValue> = {};
  for (const [key, item] of Object.entries(map))
    setOwn(typedMap, key.replace(/^\$\$/, "$"), toTyped(item as JsonValue));
  return typedMap;
}

const node = ({ id, labels, properties: own }: JsonObject): JsonObject =>
  typed("Node", {
    _element_id: id as string,
    _labels: labels as JsonValue,
    _properties: properties(own as JsonObject),
  });

const edge = ({ id, from, to, type, properties: own }: JsonObject): JsonObject =>
  typed("Relationship", {
    _element_id: id as string,
    _start_node_element_id: from as string,
    _end_node_element_id: to as string,
    _type: type as string,
    _properties: properties(own as JsonObject),
  });

function path({ nodes, edges }: JsonObject): JsonObject {
  const steps = (edges as readonly JsonObject[]).map(edge);
  const stops = (nodes as readonly JsonObject[]).map(node);
  return typed(
    "Path",
    stops.flatMap((stop, at) => [stop, ...steps.slice(at, at + 1)]),
  );
}
