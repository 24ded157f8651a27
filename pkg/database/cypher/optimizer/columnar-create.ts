import type { Pipeline } from "../planner/plan.ts";
import { contains, hasEffects, slotsIn } from "../planner/traversal.ts";

/**
 * Marks the only write of a statement as columnar if it is a CREATE whose entities nothing in the
 * statement can read. Only projections and aggregations may follow it, as in `RETURN count(*)`.
 */
export function columnarCreate(plan: Pipeline): Pipeline {
  const at = plan.steps.findLastIndex(({ op }) => op !== "projection" && op !== "aggregation");
  const step = plan.steps[at];
  if (step?.op !== "create" || step.paths.length > 0) return plan;
  const created = new Set(step.entities.map(({ variable }) => variable.slot));
  const evaluated = [
    step.entities.map((one) => [one.properties, one.kind === "node" ? one.labels : one.type]),
    plan.steps.slice(at + 1),
    plan.outputs,
  ];
  const isRead =
    slotsIn(evaluated).some((slot) => created.has(slot)) || contains(evaluated, maySearchGraph);
  if (isRead || hasEffects(plan.steps.slice(0, at))) return plan;
  return { ...plan, steps: plan.steps.with(at, { ...step, isColumnar: true }) };
}

/** Whether an expression may reach entities that no variable holds, as some APOC functions do. */
function maySearchGraph({ kind, name }: Readonly<Record<string, unknown>>): boolean {
  if (kind === "call") return String(name).startsWith("apoc.");
  return kind === "subquery" || kind === "degree";
}
