import type { Float } from "./numbers.ts";
import type { PointValue } from "./point.ts";
import type { DurationValue } from "./temporal/duration.ts";
import type { Instant } from "./temporal/instants.ts";

/** A Cypher value. Values are immutable. */
export type Value =
  | null
  | boolean
  | string
  | number
  | bigint
  | Float
  | readonly Value[]
  | ValueMap
  | Uint8Array
  | Temporal
  | PointValue
  | NodeValue
  | EdgeValue
  | PathValue;

export type ValueMap = ReadonlyMap<string, Value>;

export type Temporal = Instant | DurationValue;

/** Supplies an entity's properties lazily, on first access. */
export interface PropertySource {
  read(): ValueMap;
}

export class NodeValue {
  readonly id: string;
  readonly labels: readonly string[];
  #properties: ValueMap | PropertySource;

  constructor(id: string, labels: readonly string[], properties: ValueMap | PropertySource) {
    this.id = id;
    this.labels = labels;
    this.#properties = properties;
  }

  get kind(): "node" {
    return "node";
  }

  get properties(): ValueMap {
    if ("read" in this.#properties) this.#properties = this.#properties.read();
    return this.#properties;
  }
}

/** A relationship. `from` and `to` give its stored direction, however a path traverses it. */
export class EdgeValue {
  readonly id: string;
  readonly type: string;
  readonly from: string;
  readonly to: string;
  #properties: ValueMap | PropertySource;

  constructor(
    id: string,
    type: string,
    from: string,
    to: string,
    properties: ValueMap | PropertySource,
  ) {
    this.id = id;
    this.type = type;
    this.from = from;
    this.to = to;
    this.#properties = properties;
  }

  get kind(): "edge" {
    return "edge";
  }

  get properties(): ValueMap {
    if ("read" in this.#properties) this.#properties = this.#properties.read();
    return this.#properties;
  }
}

/** `edges[i]` joins `nodes[i]` and `nodes[i + 1]`, in either direction. */
export class PathValue {
  readonly nodes: readonly NodeValue[];
  readonly edges: readonly EdgeValue[];

  constructor(nodes: readonly NodeValue[], edges: readonly EdgeValue[]) {
    this.nodes = nodes;
    this.edges = edges;
  }

  get kind(): "path" {
    return "path";
  }
}

export type ValueKind =
  | "null"
  | "boolean"
  | "string"
  | "integer"
  | "float"
  | "list"
  | "map"
  | "bytes"
  | "date"
  | "time"
  | "localtime"
  | "datetime"
  | "localdatetime"
  | "duration"
  | "point"
  | "node"
  | "edge"
  | "path";

/** `Array.isArray` for read-only lists. */
export function isList(value: Value): value is readonly Value[] {
  return Array.isArray(value);
}

export function isMap(value: Value): value is ValueMap {
  return value instanceof Map;
}

export function kindOf(value: Value): ValueKind {
  switch (typeof value) {
    case "string":
      return "string";
    case "number":
      return Number.isSafeInteger(value) ? "integer" : "float";
    case "boolean":
      return "boolean";
    case "bigint":
      return "integer";
  }
  if (value === null) return "null";
  if (isList(value)) return "list";
  if (isMap(value)) return "map";
  if (value instanceof Uint8Array) return "bytes";
  return value.kind;
}

const TYPE_NAMES: Readonly<Record<ValueKind, string>> = {
  null: "NULL",
  boolean: "BOOLEAN",
  string: "STRING",
  integer: "INTEGER",
  float: "FLOAT",
  list: "LIST",
  map: "MAP",
  bytes: "BYTES",
  date: "DATE",
  time: "ZONED TIME",
  localtime: "LOCAL TIME",
  datetime: "ZONED DATETIME",
  localdatetime: "LOCAL DATETIME",
  duration: "DURATION",
  point: "POINT",
  node: "NODE",
  edge: "RELATIONSHIP",
  path: "PATH",
};

/** The Cypher name of a value's type, as used in queries and error messages. */
export function typeName(value: Value): string {
  return TYPE_NAMES[kindOf(value)];
}

const OWN_IDS = 2 ** 52;
const DECIMAL = /^(0|[1-9]\d{0,15})$/;

/** Whether a result of `numericId` is a hash, from which the id cannot be computed. */
export const isHashedId = (number: number): boolean => number >= OWN_IDS;

/**
 * The integer id for `id()` and older drivers. A decimal id below 2^52 maps to itself. Any other id
 * is hashed into the range 2^52 to 2^53 - 1, so the two kinds never collide.
 */
export function numericId(id: string): number {
  if (DECIMAL.test(id)) {
    const number = Number(id);
    if (number < OWN_IDS) return number;
  }
  let high = 0xdeadbeef;
  let low = 0x41c6ce57;
  for (let at = 0; at < id.length; at += 1) {
    const unit = id.charCodeAt(at);
    high = Math.imul(high ^ unit, 2654435761);
    low = Math.imul(low ^ unit, 1597334677);
  }
  high = Math.imul(high ^ (high >>> 16), 2246822507) ^ Math.imul(low ^ (low >>> 13), 3266489909);
  low = Math.imul(low ^ (low >>> 16), 2246822507) ^ Math.imul(high ^ (high >>> 13), 3266489909);
  return OWN_IDS + (high & 0xfffff) * 2 ** 32 + (low >>> 0);
}

export const TEMPORAL_KINDS = [
  "date",
  "time",
  "localtime",
  "datetime",
  "localdatetime",
  "duration",
] as const;
