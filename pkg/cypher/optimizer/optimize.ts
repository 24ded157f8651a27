import { type CostModel, estimateRows } from "../planner/cost-model.js";
import { planPattern } from "../planner/join-order.js";
import type { Pipeline, Step } from "../planner/plan.js";
import { transform, variablesIn } from "../planner/traversal.js";
import { automaticIndex } from "./automatic-index.js";
import { bidirectionalSearch } from "./bidirectional-search.js";
import { countDegree } from "./count-degree.js";
import { countStore } from "./count-store.js";
import { indexOrder, wantedOrder } from "./index-order.js";
import { mergeCreates } from "./merge-creates.js";
import { mergeMatches } from "./merge-matches.js";
import { pruneVariables } from "./prune-variables.js";
import { pruningExpand } from "./pruning-expand.js";
import { pushPredicates } from "./push-predicates.js";
import { topK } from "./top-k.js";

/** A rewrite of one pipeline that keeps its result. */
type Rule = (pipeline: Pipeline) => Pipeline;

/** Applied in this order to the binder's plan. */
export const LOGICAL_RULES = {
  "merge-creates": mergeCreates,
  "push-predicates": pushPredicates,
  "merge-matches": mergeMatches,
  "count-store": countStore,
  "top-k": topK,
} satisfies Record<string, Rule>;

/** Applied in this order once the patterns are planned. */
export const PHYSICAL_RULES = {
  "prune-variables": pruneVariables,
  "pruning-expand": pruningExpand,
  "bidirectional-search": bidirectionalSearch,
  "index-order": indexOrder,
} satisfies Record<string, Rule>;

/** Everything that the optimizer can do without. Results must not depend on any of it. */
export const RULE_NAMES = [
  ...(Object.keys({ ...LOGICAL_RULES, ...PHYSICAL_RULES }) as (
    | keyof typeof LOGICAL_RULES
    | keyof typeof PHYSICAL_RULES
  )[]),
  "join-order",
  "hash-join",
  "count-degree",
  "automatic-index",
] as const;

export type RuleName = (typeof RULE_NAMES)[number];

/** Turns a logical plan into one that the executor can run, with estimated rows. */
export function optimize(
  logical: Pipeline,
  model: CostModel,
  disabled: ReadonlySet<RuleName>,
): Pipeline {
  const rewrite = (pipeline: Pipeline, rules: Readonly<Record<string, Rule>>): Pipeline =>
    Object.entries(rules).reduce(
      (plan, [name, rule]) => (disabled.has(name as RuleName) ? plan : rule(plan)),
      pipeline,
    );
  const planPipeline = (given: Pipeline): Pipeline => {
    const planned = rewrite(
      planMatches(rewrite(given, LOGICAL_RULES), model, disabled),
      PHYSICAL_RULES,
    );
    let rows = 1;
    const steps = planned.steps.map((own) => {
      const step = transform(own, (part) =>
        part.kind === "pipeline" ? planPipeline(part) : undefined,
      );
      rows = step.estimatedRows ?? estimateRows(step, rows);
      return { estimatedRows: rows, ...step };
    });
    return { ...planned, steps };
  };
  const planned = planPipeline(logical);
  const plan = disabled.has("automatic-index") ? planned : automaticIndex(planned);
  return disabled.has("count-degree") ? plan : countDegree(plan);
}

function planMatches(
  pipeline: Pipeline,
  model: CostModel,
  disabled: ReadonlySet<RuleName>,
): Pipeline {
  const options = {
    model,
    usesHashJoins: !disabled.has("hash-join"),
    comparesCosts: !disabled.has("join-order"),
  };
  const varying = new Set<number>();
  const steps: Step[] = [];
  let rows = 1;
  for (const step of pipeline.steps) {
    if (step.op === "match") {
      const order =
        steps.length === 0 && !disabled.has("index-order") ? wantedOrder(pipeline) : undefined;
      const plan = planPattern(step.pattern, {
        order,
        varying,
        rows: Math.max(1, rows),
        ...options,
      });
      steps.push(...plan.steps);
      rows = plan.rows;
    } else {
      steps.push(step);
      rows = estimateRows(step, rows);
    }
    for (const slot of variablesIn(step).keys()) varying.add(slot);
  }
  return { ...pipeline, steps };
}
