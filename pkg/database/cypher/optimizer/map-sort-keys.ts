import type { Assignment, Expr, ExprOf, Pipeline, Step } from "../planner/plan.ts";
import { isEntity } from "../planner/seeks.ts";
import { isInfallible } from "./infallible.ts";

/**
 * In `RETURN n {.*} ORDER BY n.age`, the key is a field of the map. Reading it from the node instead
 * lets an index supply the order, and the map be built after the limit.
 */
export function mapSortKeys(pipeline: Pipeline): Pipeline {
  let projected: Assignment[] = [];
  const resolve = (key: Expr): Expr => {
    if (key.kind !== "property") return key;
    const map = projected.find(({ variable }) => variable === key.target)?.value;
    return (map && fieldOf(map, key)) ?? key;
  };
  const steps = pipeline.steps.map((step): Step => {
    if (step.op === "projection") {
      projected.push(...step.assignments);
      return step;
    }
    const resolved =
      step.op === "sort"
        ? { ...step, keys: step.keys.map((key) => ({ ...key, value: resolve(key.value) })) }
        : step;
    projected = [];
    return resolved;
  });
  return { ...pipeline, steps };
}

function fieldOf(map: Expr, field: ExprOf<"property">): Expr | undefined {
  if (map.kind !== "map" && map.kind !== "map-projection") return undefined;
  const [entry, duplicate] = map.entries.filter((one) => one?.key === field.key);
  if (duplicate !== undefined) return undefined;
  if (map.kind === "map") return entry && isInfallible(entry.value) ? entry.value : undefined;
  const { target } = map;
  if (!isEntity(target)) return undefined;
  const hasAll = map.entries.includes(undefined);
  if (entry === undefined) return hasAll ? { ...field, target } : undefined;
  // The projection of null is null, and only a property of its target is null then too.
  const { value } = entry;
  const isOwn = value.kind === "property" && value.target === target;
  return isOwn && (!hasAll || value.key === field.key) ? value : undefined;
}
