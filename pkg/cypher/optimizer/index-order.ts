import type { WantedOrder } from "../planner/access-paths.js";
import type { Pipeline, SortKey, Step } from "../planner/plan.js";
import { isEntity } from "../planner/seeks.js";
import { isVolatile } from "../planner/traversal.js";

/** The property by which a leading `MATCH … ORDER BY … LIMIT` takes its first rows. */
export function wantedOrder({ steps }: Pipeline): WantedOrder | undefined {
  const at = steps.findIndex(({ op }, index) => index > 0 && !KEEPS_ORDER.has(op));
  const sort = steps[at];
  if (sort?.op !== "sort" || sort.top === undefined || isVolatile(steps.slice(0, at + 1)))
    return undefined;
  const { value, isDescending } = sort.keys[0] as SortKey;
  const assignments = steps
    .slice(0, at)
    .flatMap((step) => (step.op === "projection" ? step.assignments : []));
  const sorted = assignments.find(({ variable }) => variable === value)?.value ?? value;
  if (sorted.kind !== "property" || !isEntity(sorted.target)) return undefined;
  return { variable: sorted.target, key: sorted.key, isDescending };
}

/** Steps whose rows come in the order of their input. */
const KEEPS_ORDER: ReadonlySet<Step["op"]> = new Set([
  "filter",
  "projection",
  "node-scan",
  "index-seek",
  "id-seek",
  "endpoints",
  "expand",
  "var-expand",
  "hash-join",
]);

/** Lets a top-k sort stop early if its rows come from an index in the order of its first key. */
export function indexOrder(pipeline: Pipeline): Pipeline {
  const [first] = pipeline.steps;
  const order = wantedOrder(pipeline);
  if (first?.op !== "index-range" || first.variable !== order?.variable) return pipeline;
  const { index, equal, bounds } = first.range;
  const isInOrder =
    index.properties[equal.length] === order.key &&
    bounds.length > 0 &&
    first.isDescending === order.isDescending;
  const at = isInOrder ? pipeline.steps.findIndex(({ op }) => op === "sort") : -1;
  return {
    ...pipeline,
    steps: pipeline.steps.map((step, index) =>
      index === at ? { ...step, isPresorted: true } : step,
    ),
  };
}
