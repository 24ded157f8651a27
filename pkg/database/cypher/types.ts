import { kindOf, type Value, type ValueKind } from "../../storage/values/index.ts";

/** What is known of a value before the query runs. `number` is an INTEGER or a FLOAT. */
export interface StaticType {
  readonly kind: ValueKind | "any" | "number";
  readonly item?: StaticType;
}

export const ANY: StaticType = { kind: "any" };
export const NULL: StaticType = { kind: "null" };
export const BOOLEAN: StaticType = { kind: "boolean" };
export const INTEGER: StaticType = { kind: "integer" };
export const FLOAT: StaticType = { kind: "float" };
export const NUMBER: StaticType = { kind: "number" };
export const STRING: StaticType = { kind: "string" };
export const MAP: StaticType = { kind: "map" };
export const NODE: StaticType = { kind: "node" };
export const EDGE: StaticType = { kind: "edge" };
export const PATH: StaticType = { kind: "path" };
export const LIST: StaticType = { kind: "list", item: ANY };

export function listOf(item: StaticType): StaticType {
  return { kind: "list", item };
}

/** A type that covers both; `any` when none does. */
export function common(left: StaticType, right: StaticType): StaticType {
  if (left.kind === "null") return right;
  if (right.kind === "null") return left;
  if (left.kind === "list" && right.kind === "list") {
    return listOf(common(left.item ?? ANY, right.item ?? ANY));
  }
  if (left.kind === right.kind) return left;
  return isNumber(left) && isNumber(right) ? NUMBER : ANY;
}

export function isNumber({ kind }: StaticType): boolean {
  return kind === "number" || kind === "integer" || kind === "float";
}

export function typeOfValue(value: Value): StaticType {
  if (Array.isArray(value)) {
    return listOf((value as readonly Value[]).map(typeOfValue).reduce(common, NULL));
  }
  return { kind: kindOf(value) };
}

export function canBe(type: StaticType, kinds: readonly StaticType["kind"][]): boolean {
  const { kind } = type;
  if (kind === "any" || kind === "null" || kinds.includes(kind)) return true;
  if (kind === "number") return kinds.includes("integer") || kinds.includes("float");
  return kinds.includes("number") && isNumber(type);
}

const NAMES: Readonly<Record<StaticType["kind"], string>> = {
  any: "Any",
  null: "Null",
  boolean: "Boolean",
  integer: "Integer",
  float: "Float",
  number: "Number",
  string: "String",
  list: "List",
  map: "Map",
  bytes: "ByteArray",
  node: "Node",
  edge: "Relationship",
  path: "Path",
  date: "Date",
  time: "Time",
  localtime: "LocalTime",
  datetime: "DateTime",
  localdatetime: "LocalDateTime",
  duration: "Duration",
  point: "Point",
};

export function describeType(type: StaticType): string {
  const name = NAMES[type.kind];
  if (type.kind !== "list" || type.item === undefined || type.item.kind === "any") return name;
  return `${name}<${describeType(type.item)}>`;
}

export function describeKinds(kinds: readonly StaticType["kind"][]): string {
  return kinds.map((kind) => NAMES[kind]).join(" or ");
}
