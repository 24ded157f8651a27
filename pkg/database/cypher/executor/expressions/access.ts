import {
  EdgeValue,
  isList,
  isMap,
  NodeValue,
  type Value,
} from "../../../../storage/values/index.ts";
import { runtimeError } from "../../errors.ts";
import { wrongType } from "../../failures.ts";
import { componentOf } from "../../functions/components.ts";
import type { ExecutionState } from "../state.ts";

/** `value.key` for everything that has keys: entities, maps, dates, durations, points. */
export function propertyOf(value: Value, key: string, run: ExecutionState): Value {
  if (value === null) return null;
  if (value instanceof NodeValue || value instanceof EdgeValue) {
    const entity = run.graph.keyOf(value);
    return entity === undefined
      ? (run.graph.living(value).properties.get(key) ?? null)
      : run.graph.propertyNamed(value.kind, entity, key);
  }
  if (isMap(value)) return value.get(key) ?? null;
  const component = componentOf(value, key);
  if (component === undefined) throw wrongType("Map, Node or Relationship", value);
  return component;
}

/** `value[index]`. Counts from the end when negative; null outside. */
export function elementOf(value: Value, index: Value, run: ExecutionState): Value {
  if (value === null || index === null) return null;
  if (isList(value)) {
    if (typeof index !== "number" || !Number.isInteger(index)) {
      if (typeof index === "bigint") return null;
      const message = "A list is indexed by an integer";
      throw runtimeError("TypeError", "ListElementAccessByNonInteger", message);
    }
    return value[index < 0 ? value.length + index : index] ?? null;
  }
  const hasKeys = isMap(value) || value instanceof NodeValue || value instanceof EdgeValue;
  if (!hasKeys) throw wrongType("List, Map, Node or Relationship", value);
  if (typeof index !== "string") {
    const message = "A map is indexed by a string";
    throw runtimeError("TypeError", "MapElementAccessByNonString", message);
  }
  return propertyOf(value, index, run);
}

/** `list[from..to]`; a missing bound is the list's end. */
export function sliceOf(value: Value, from: Value | undefined, to: Value | undefined): Value {
  if (value === null || from === null || to === null) return null;
  if (!isList(value)) throw wrongType("List", value);
  for (const bound of [from, to]) {
    if (bound !== undefined && !Number.isInteger(bound)) throw wrongType("Integer", bound);
  }
  return value.slice(Number(from ?? 0), to === undefined ? undefined : Number(to));
}
