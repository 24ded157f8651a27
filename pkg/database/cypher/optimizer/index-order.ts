import { suppliedOrder, type WantedOrder } from "../planner/access-paths.ts";
import { topRows } from "../planner/cost-model.ts";
import type { Pipeline, Step, StepOf, Variable } from "../planner/plan.ts";
import { isEntity } from "../planner/seeks.ts";
import { isVolatile } from "../planner/traversal.ts";

/** Steps that pass on all rows for one input row before they read the next, and have no effects. */
const STREAMING: ReadonlySet<Step["op"]> = new Set([
  "match",
  "optional",
  "filter",
  "projection",
  "unwind",
  "distinct",
  "node-scan",
  "relationship-scan",
  "index-seek",
  "index-range",
  "id-seek",
  "dynamic-seek",
  "endpoints",
  "expand",
  "var-expand",
  "pruning-expand",
  "repeat",
  "hash-join",
  "disjunction",
]);

const isStreaming = (step: Step): boolean =>
  step.op === "apply" ? !step.writes : STREAMING.has(step.op);

/** The top-k sort that the rows of a step reach, if its first key is a property. */
export function wantedOrder(
  steps: readonly Step[],
  from: number,
): (WantedOrder & { readonly sortAt: number }) | undefined {
  let sortAt = from + 1;
  while (sortAt < steps.length && isStreaming(steps[sortAt] as Step)) sortAt += 1;
  const sort = steps[sortAt];
  if (sort?.op !== "sort" || sort.top === undefined) return undefined;
  const between = steps.slice(from, sortAt + 1);
  if (isVolatile(between)) return undefined;
  const assignments = between.flatMap((step) => (step.op === "projection" ? step.assignments : []));
  const keys: WantedOrder["keys"][number][] = [];
  let variable: Variable | undefined;
  for (const { value, isDescending } of sort.keys) {
    const sorted = assignments.find((one) => one.variable === value)?.value ?? value;
    if (sorted.kind !== "property" || !isEntity(sorted.target)) break;
    variable ??= sorted.target;
    if (sorted.target !== variable) break;
    keys.push({ key: sorted.key, isDescending });
  }
  const isComplete = keys.length === sort.keys.length;
  return variable && { variable, keys, isComplete, rows: topRows(sort.top), sortAt };
}

/** Ends each scan of an index range once it has supplied the rows that a top-k sort in its order keeps. */
export function indexOrder(pipeline: Pipeline): Pipeline {
  const sorts = new Map<Step, Step>();
  /** @param later - the steps after these, up to the end of the pipeline */
  const withCutoffs = (steps: readonly Step[], later: readonly Step[]): Step[] =>
    steps.map((step, at) => {
      if (step.op !== "index-range" && step.op !== "disjunction") return step;
      const path = [...steps.slice(at), ...later];
      if (step.op === "disjunction") {
        const parts = step.parts.map((part) => ({
          ...part,
          steps: withCutoffs(part.steps, path.slice(1)),
        }));
        return { ...step, parts };
      }
      const order = wantedOrder(path, 0);
      const sorted = order && suppliedOrder(step, order);
      if (order === undefined || sorted === undefined) return step;
      const sort = path[order.sortAt] as StepOf<"sort">;
      sorts.set(sort, { ...sort, presortedBy: step.variable.slot });
      return { ...step, isDescending: sorted.isDescending, top: sort.top, sorted };
    });
  const steps = withCutoffs(pipeline.steps, []);
  return { ...pipeline, steps: steps.map((step) => sorts.get(step) ?? step) };
}
