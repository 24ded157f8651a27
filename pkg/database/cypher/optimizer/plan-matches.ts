import { isInOrder, type WantedOrder } from "../planner/access-paths.ts";
import { estimateRows } from "../planner/cost-model.ts";
import { type PatternPlan, planInOrder, planPattern } from "../planner/join-order.ts";
import type { PlanningContext } from "../planner/partial-plan.ts";
import type { Pattern, Pipeline, Step } from "../planner/plan.ts";
import { contains, hasEffects, isVolatile, lastUses, variablesIn } from "../planner/traversal.ts";
import { withUnwindFirst } from "./hoist-unwind.ts";
import { wantedOrder } from "./index-order.ts";

/** A plain plan that is expected to win a race takes turns this many times as long. */
const FAVORITE_SHARE = 4;

export interface MatchOptions extends Omit<PlanningContext, "rows" | "isReadLater"> {
  readonly usesIndexOrder: boolean;
}

/** Replaces each MATCH of a pipeline, but not of its nested ones, by the steps that find its rows. */
export function planMatches(pipeline: Pipeline, options: MatchOptions): Pipeline {
  const given = [...pipeline.steps];
  const varying = new Set(options.varying);
  const lastUse = lastUses(pipeline);
  const steps: Step[] = [];
  let rows = 1;
  const append = (added: readonly Step[]): void => {
    for (const step of added) {
      steps.push(step);
      rows = step.estimatedRows ?? estimateRows(step, rows);
      for (const slot of variablesIn(step).keys()) varying.add(slot);
    }
  };
  for (let at = 0; at < given.length; at += 1) {
    const step = given[at] as Step;
    if (step.op !== "match") {
      append([step]);
      continue;
    }
    const isReadLater = (slot: number): boolean => (lastUse.get(slot) ?? 0) > at;
    const order = options.usesIndexOrder ? wantedOrder(given, at) : undefined;
    const context = { ...options, order, varying, isReadLater, rows: Math.max(1, rows) };
    const plain = planPattern(step.pattern, context);
    const hoisted =
      options.model.uses("hoist-unwind") && withUnwindFirst(given, at, plain, context);
    if (hoisted) {
      append([hoisted.unwind]);
      at += 1;
      given[at + 1] = { op: "match", pattern: hoisted.pattern };
      continue;
    }
    const ordered = order && orderedPlan(step.pattern, order, plain, context);
    if (!ordered) append(plain.steps);
    else if (ordered.isSafe) append(ordered.steps);
    else if (!options.model.uses("race-plans") || !isRepeatable(steps)) append(plain.steps);
    else {
      // The sort is followed by its limit.
      const tail = given.slice(at + 1, ordered.sortAt + 2);
      const rest = given.slice(ordered.sortAt + 2);
      const before = steps.splice(0);
      const parts = [plain, ordered].map((plan) => [...before, ...plan.steps, ...tail]);
      append([race(parts, [rest, pipeline.outputs], ordered)]);
      at += tail.length;
    }
  }
  return { ...pipeline, steps };
}

interface OrderedPlan {
  readonly steps: readonly Step[];
  readonly sortAt: number;
  readonly wantedRows: number;
  readonly isCheaper: boolean;
  /** Even if it reads its whole range, it costs about as much as the plain plan. */
  readonly isSafe: boolean;
}

/** The plan that supplies the order of a later top-k sort, if it can be the cheaper one. */
function orderedPlan(
  pattern: Pattern,
  order: WantedOrder & { readonly sortAt: number },
  plain: PatternPlan,
  context: PlanningContext,
): OrderedPlan | undefined {
  if (!pattern.binds.includes(order.variable)) return undefined;
  if (plain.steps.some((step) => isInOrder(step, order))) return undefined;
  const ordered = planInOrder(pattern, context, order);
  if (ordered === undefined) return undefined;
  const isCheaper = ordered.cost < plain.cost;
  // Mean degrees say little about one node, so an expansion may yield any number of rows.
  const expands = pattern.connections.length > 0;
  if (!isCheaper && !expands && plain.rows <= order.rows) return undefined;
  const source = plain.steps.find(({ op }) => op !== "filter");
  const isSafe = isCheaper && source?.op === "node-scan" && source.node === order.variable;
  return { steps: ordered.steps, sortAt: order.sortAt, wantedRows: order.rows, isCheaper, isSafe };
}

/** Whether steps can run twice with the same result and no further effect. */
const isRepeatable = (steps: readonly Step[]): boolean =>
  !hasEffects(steps) &&
  !isVolatile(steps) &&
  !contains(
    steps,
    ({ op }) => op === "procedure" || op === "load-csv" || op === "show" || op === "race",
  );

function race(
  plans: readonly (readonly Step[])[],
  later: object,
  { isCheaper, wantedRows }: OrderedPlan,
): Step {
  const outputs = [...variablesIn(plans).values()].filter(({ slot }) =>
    variablesIn(later).has(slot),
  );
  const parts = plans.map((steps): Pipeline => ({ kind: "pipeline", steps, outputs }));
  return {
    op: "race",
    parts,
    shares: [isCheaper ? 1 : FAVORITE_SHARE, 1],
    estimatedRows: wantedRows,
  };
}
