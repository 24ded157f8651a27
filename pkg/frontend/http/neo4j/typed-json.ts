import { type JsonObject, type JsonValue, numberLiteral } from "../../../base/index.js";
import { ReplicationError } from "../../../service/index.js";
import {
  constructPoint,
  float,
  integer,
  parseTemporal,
  setOwn,
  type Value,
} from "../../../values/index.js";

/** The media type of Neo4j's typed JSON, in which every value carries its type. */
export const TYPED_JSON = "application/vnd.neo4j.query";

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

/**
 * Converts a value to Neo4j's typed JSON.
 * @param value in this project's tagged JSON, in which a key such as `$node` names the type
 */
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

/** Adds `:00` to a time without seconds, because Neo4j clients require them. */
const withSeconds = (text: string) => text.replace(/^((?:.*T)?\d\d:\d\d)(?=$|[Z+[-])/, "$1:00");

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

function pointText([srid, ...coordinates]: readonly number[]): string {
  const kind = coordinates.length === 3 ? "POINT Z" : "POINT";
  return `SRID=${srid};${kind} (${coordinates.join(" ")})`;
}

const POINT = /^SRID=(\d+);POINT(?: Z)? ?\(([^ )]+) ([^ )]+)(?: ([^ )]+))?\)$/;

/**
 * @throws ReplicationError `INVALID` if `json` is not a typed value; ValueError if its string is
 * malformed
 */
export function fromTyped(json: JsonValue): Value {
  const { $type, _value } = Object(json) as {
    readonly $type?: unknown;
    readonly _value?: JsonValue;
  };
  const text = typeof _value === "number" ? numberLiteral(_value) : String(_value);
  switch ($type) {
    case "Null":
      return null;
    case "Boolean":
      return _value === true;
    case "String":
      return text;
    case "Integer":
      if (/^[+-]?\d+$/.test(text)) return integer(BigInt(text));
      break;
    case "Float":
      return float(Number(text));
    case "Base64":
      return Buffer.from(text, "base64");
    case "List":
      if (Array.isArray(_value)) return _value.map(fromTyped);
      break;
    case "Map":
      return fromTypedMap(_value);
    case "Point": {
      const [, srid, ...parts] = POINT.exec(text) ?? [];
      if (srid === undefined) break;
      const named = parts.flatMap((part, at) =>
        part === undefined ? [] : [["xyz".charAt(at), float(Number(part))] as const],
      );
      return constructPoint(new Map<string, Value>([["srid", Number(srid)], ...named]));
    }
    default: {
      const kind = KINDS[String($type)];
      if (kind !== undefined) return parseTemporal(kind, text);
    }
  }
  const shown = JSON.stringify(json)?.slice(0, 100);
  throw new ReplicationError("INVALID", `parameters: ${shown} is not a typed value`, {
    field: "parameters",
    hint: 'write {"$type": "Integer", "_value": "1"}, or send Content-Type: application/json',
  });
}

export function fromTypedMap(json: JsonValue | undefined): ReadonlyMap<string, Value> {
  const entries = Object.entries(Object(json ?? {}) as JsonObject);
  return new Map(entries.map(([key, item]) => [key, fromTyped(item as JsonValue)]));
}

const KINDS: Readonly<Record<string, Parameters<typeof parseTemporal>[0]>> = {
  Date: "date",
  Time: "time",
  LocalTime: "localtime",
  LocalDateTime: "localdatetime",
  OffsetDateTime: "datetime",
  ZonedDateTime: "datetime",
  Duration: "duration",
};
