/** Converts between the `exact` format and the typed JSON of the Query API, which has transactions. */
import { escapedKey, isList, isMap, plainKey, tagOf } from "../values/entities.ts";
import type { Json, JsonMap } from "./types.ts";

export interface Typed {
  readonly $type: string;
  readonly _value: unknown;
}
type TypedMap = Readonly<Record<string, Typed>>;

/** The types whose value is the same string in both formats. */
const TAGS: Readonly<Record<string, string>> = {
  Date: "$date",
  Time: "$time",
  LocalTime: "$localtime",
  LocalDateTime: "$localdatetime",
  OffsetDateTime: "$datetime",
  ZonedDateTime: "$datetime",
  Duration: "$duration",
  Base64: "$bytes",
};

const typed = ($type: string, _value: unknown): Typed => ({ $type, _value });

export const toTypedMap = (map: JsonMap): TypedMap =>
  Object.fromEntries(Object.entries(map).map(([key, item]) => [plainKey(key), toTyped(item)]));

function toTyped(value: Json): Typed {
  if (value === null) return typed("Null", null);
  if (isList(value)) return typed("List", value.map(toTyped));
  if (typeof value === "number")
    return typed(Number.isSafeInteger(value) ? "Integer" : "Float", String(value));
  if (!isMap(value)) return typed(typeof value === "string" ? "String" : "Boolean", value);
  const [tag, content] = tagOf(value) ?? [];
  if (tag === undefined) return typed("Map", toTypedMap(value));
  if (tag === "$int" || tag === "$float")
    return typed(tag === "$int" ? "Integer" : "Float", String(content));
  if (tag === "$point" && Array.isArray(content))
    return typed("Point", `SRID=${content[0]};POINT (${content.slice(1).join(" ")})`);
  // The server rejects an unknown tag by name.
  return typed(Object.keys(TAGS).find((type) => TAGS[type] === tag) ?? tag, content);
}

export function fromTyped({ $type: type, _value: value }: Typed): Json {
  switch (type) {
    case "Integer":
      return Number.isSafeInteger(Number(value)) ? Number(value) : { $int: value as string };
    case "Float":
      return fromFloat(Number(value));
    case "List":
      return (value as readonly Typed[]).map(fromTyped);
    case "Map":
      return fromTypedMap(value as TypedMap);
    case "Point":
      return { $point: (value as string).match(/-?\d[\d.e+-]*/g)!.map(Number) };
    case "Node":
      return { $node: fromNode(value) };
    case "Relationship":
      return { $edge: fromRelationship(value) };
    case "Path": {
      const only = (wanted: string) =>
        (value as readonly Typed[]).filter((one) => one.$type === wanted).map((one) => one._value);
      const nodes = only("Node").map(fromNode);
      return { $path: { nodes, edges: only("Relationship").map(fromRelationship) } };
    }
    default:
      return (TAGS[type] === undefined ? value : { [TAGS[type]]: value }) as Json;
  }
}

function fromFloat(value: number): Json {
  if (Object.is(value, -0)) return { $float: "-0" };
  if (!Number.isFinite(value)) return { $float: String(value) };
  return Number.isSafeInteger(value) ? { $float: value } : value;
}

const fromTypedMap = (map: TypedMap): JsonMap =>
  Object.fromEntries(Object.entries(map).map(([key, item]) => [escapedKey(key), fromTyped(item)]));

interface TypedEntity {
  readonly _element_id: string;
  readonly _labels: readonly string[];
  readonly _start_node_element_id: string;
  readonly _end_node_element_id: string;
  readonly _type: string;
  readonly _properties: TypedMap;
}

function fromNode(value: unknown): JsonMap {
  const node = value as TypedEntity;
  return { id: node._element_id, labels: node._labels, properties: fromTypedMap(node._properties) };
}

function fromRelationship(value: unknown): JsonMap {
  const edge = value as TypedEntity;
  return {
    id: edge._element_id,
    from: edge._start_node_element_id,
    to: edge._end_node_element_id,
    type: edge._type,
    properties: fromTypedMap(edge._properties),
  };
}
