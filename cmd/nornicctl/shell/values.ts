import type { Node, Path, Relationship } from "neo4j-driver";
import { numberLiteral } from "../../../pkg/base/index.ts";

type Map = Readonly<Record<string, unknown>>;

/** Distinguishes the driver's class instances from Cypher maps, which are plain objects. */
const isInstance = (value: object) => Object.getPrototypeOf(value) !== Object.prototype;
const isNode = (value: object): value is Node => isInstance(value) && "labels" in value;
const isEdge = (value: object): value is Relationship =>
  isInstance(value) && "startNodeElementId" in value;
const isPath = (value: object): value is Path => isInstance(value) && "segments" in value;
const isPoint = (value: object): value is { srid: unknown; x: number; y: number; z?: number } =>
  isInstance(value) && "srid" in value;

/** Names of coordinate reference systems by SRID, as the HTTP API's `POST /query` returns them. */
const SYSTEMS: Readonly<Record<string, string>> = {
  4326: "wgs-84",
  4979: "wgs-84-3d",
  7203: "cartesian",
  9157: "cartesian-3d",
};

const PLAIN_NAME = /^[\p{L}_][\p{L}\p{N}_]*$/u;

/** Quotes an identifier if Cypher requires it. */
export function nameText(name: string): string {
  return PLAIN_NAME.test(name) ? name : `\`${name.replaceAll("`", "``")}\``;
}

/** Formats a value for display, in roughly Cypher literal syntax. */
export function valueText(value: unknown): string {
  if (value === null || value === undefined) return "null";
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "number") return numberLiteral(value).replace(/^-?\d+$/, "$&.0");
  if (typeof value !== "object") return String(value);
  if (Array.isArray(value)) return `[${value.map(valueText).join(", ")}]`;
  if (value instanceof Int8Array) return `0x${Buffer.from(value).toString("hex")}`;
  if (isNode(value)) return `(${labelsText(value.labels)}${own(value.properties)})`;
  if (isEdge(value)) return `[:${nameText(value.type)}${own(value.properties)}]`;
  if (isPath(value)) return pathText(value);
  if (isPoint(value)) return `point(${mapText(valueJson(value) as Map)})`;
  return isInstance(value) ? String(value) : mapText(value as Map);
}

const labelsText = (labels: readonly string[]) => labels.map((one) => `:${nameText(one)}`).join("");
const own = (properties: Map) =>
  Object.keys(properties).length === 0 ? "" : ` ${mapText(properties)}`;

function mapText(map: Map): string {
  const items = Object.entries(map).map(([key, item]) => `${nameText(key)}: ${valueText(item)}`);
  return `{${items.join(", ")}}`;
}

function pathText({ start, segments }: Path): string {
  const steps = segments.map(({ start: from, relationship, end }) => {
    const isForward = relationship.startNodeElementId === from.elementId;
    const step = valueText(relationship);
    return `${isForward ? `-${step}->` : `<-${step}-`}${valueText(end)}`;
  });
  return valueText(start) + steps.join("");
}

/**
 * Converts a value to the JSON form that the HTTP API's `POST /query` returns; types that JSON
 * lacks become strings.
 */
export function valueJson(value: unknown): unknown {
  if (typeof value === "bigint") {
    const number = Number(value);
    return Number.isSafeInteger(number) ? number : String(value);
  }
  if (typeof value === "number") return Number.isFinite(value) ? value : String(value);
  if (value === null || typeof value !== "object") return value ?? null;
  if (Array.isArray(value)) return value.map(valueJson);
  if (value instanceof Int8Array) return Buffer.from(value).toString("base64");
  if (isNode(value)) {
    const { elementId: id, labels, properties } = value;
    return { id, labels, properties: valueJson(properties) };
  }
  if (isEdge(value)) {
    const { elementId: id, startNodeElementId: from, endNodeElementId: to, type } = value;
    return { id, from, to, type, properties: valueJson(value.properties) };
  }
  if (isPath(value)) {
    const { start, segments } = value;
    const nodes = [start, ...segments.map(({ end }) => end)];
    return {
      nodes: nodes.map(valueJson),
      edges: segments.map(({ relationship }) => valueJson(relationship)),
    };
  }
  if (isPoint(value)) {
    const { srid, x, y, z } = value;
    return { crs: SYSTEMS[String(srid)], x, y, ...(z === undefined ? {} : { z }) };
  }
  if (isInstance(value)) return String(value);
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, valueJson(item)]));
}
