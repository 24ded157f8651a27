import {
  EdgeValue,
  isList,
  isMap,
  kindOf,
  NodeValue,
  type Value,
  type ValueMap,
} from "../../../storage/values/index.ts";
import { runtimeError } from "../errors.ts";
import { wrongType } from "../failures.ts";
import type { ExecutionState } from "./state.ts";

/** @throws CypherError `InvalidPropertyType` for what no property can hold */
export function checkProperty(value: Value, key: string, at: number | undefined): Value {
  if (value === null || typeof value !== "object") return value;
  const bad = isList(value) ? value.find((item) => item === null || !isScalar(item)) : value;
  if (bad === undefined || (!isList(value) && isScalar(value))) return value;
  const inside = isList(value) ? `a list with a ${kindOf(bad)} in it` : `a ${kindOf(value)}`;
  const message = `Property values can only be of primitive types or lists of them, but ${key} is ${inside}`;
  throw runtimeError("TypeError", "InvalidPropertyType", message, at);
}

const COMPOUND: ReadonlySet<string> = new Set(["list", "map", "node", "edge", "path"]);

function isScalar(value: Value): boolean {
  return !COMPOUND.has(kindOf(value));
}

/** The properties that SET or CREATE takes from a map or an entity. */
export function checkedProperties(
  value: Value,
  at: number | undefined,
  run: ExecutionState,
): ValueMap {
  if (value instanceof NodeValue || value instanceof EdgeValue)
    return run.graph.current(value)?.properties ?? new Map();
  if (!isMap(value)) throw wrongType("Map, Node or Relationship", value, at);
  for (const [key, item] of value) checkProperty(item, key, at);
  return value;
}

export function withoutNulls(map: ValueMap): ValueMap {
  for (const value of map.values()) {
    if (value === null) return new Map([...map].filter(([, one]) => one !== null));
  }
  return map;
}
