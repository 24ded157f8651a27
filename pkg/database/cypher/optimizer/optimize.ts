import { CarriedLabels } from "../planner/carried-labels.ts";
import { type CostModel, estimateRows } from "../planner/cost-model.ts";
import type { Pipeline, Step, Variable } from "../planner/plan.ts";
import { PLANNING_RULES } from "../planner/rules.ts";
import { hasEffects, slotsIn, transform } from "../planner/traversal.ts";
import { automaticIndex } from "./automatic-index.ts";
import { BATCH_RULES, inBatches } from "./batches.ts";
import { bidirectionalSearch } from "./bidirectional-search.ts";
import { columnarCreate } from "./columnar-create.ts";
import { countDegree } from "./count-degree.ts";
import { countStore } from "./count-store.ts";
import { deferProjection } from "./defer-projection.ts";
import { indexOrder } from "./index-order.ts";
import { lengthBounds } from "./length-bounds.ts";
import { mapSortKeys } from "./map-sort-keys.ts";
import { mergeCreates } from "./merge-creates.ts";
import { mergeMatches } from "./merge-matches.ts";
import { normalizeExpressions } from "./normalize-expressions.ts";
import { normalizePatterns } from "./normalize-patterns.ts";
import { pathLength } from "./path-length.ts";
import { pathPredicates } from "./path-predicates.ts";
import { planMatches } from "./plan-matches.ts";
import { pruneUnusedPaths, pruneVariables } from "./prune-variables.ts";
import { pruningExpand } from "./pruning-expand.ts";
import { pushPredicates } from "./push-predicates.ts";
import { relationshipTypes } from "./relationship-types.ts";
import { singleHopGroups } from "./single-hop-groups.ts";
import { topK } from "./top-k.ts";

/** A rewrite of one pipeline that keeps its result. */
type Rule = (pipeline: Pipeline) => Pipeline;

/** Applied in this order to the binder's plan. */
export const LOGICAL_RULES = {
  "merge-creates": mergeCreates,
  "push-predicates": pushPredicates,
  "length-bounds": lengthBounds,
  "single-hop-groups": singleHopGroups,
  "path-predicates": pathPredicates,
  "prune-variables": pruneUnusedPaths,
  "merge-matches": mergeMatches,
  "relationship-types": relationshipTypes,
  "normalize-patterns": normalizePatterns,
  "count-store": countStore,
  "top-k": topK,
  "map-sort-keys": mapSortKeys,
} satisfies Record<string, Rule>;

/** Applied in this order once the patterns are planned. */
export const PHYSICAL_RULES = {
  "path-length": pathLength,
  "prune-variables": pruneVariables,
  "pruning-expand": pruningExpand,
  "bidirectional-search": bidirectionalSearch,
  "index-order": indexOrder,
  "defer-projection": deferProjection,
} satisfies Record<string, Rule>;

/** Everything that the optimizer can do without. Results must not depend on any of it. */
export const RULE_NAMES = [
  ...(Object.keys({ ...LOGICAL_RULES, ...PHYSICAL_RULES }) as (
    | keyof typeof LOGICAL_RULES
    | keyof typeof PHYSICAL_RULES
  )[]),
  ...PLANNING_RULES,
  "normalize-expressions",
  "count-degree",
  "automatic-index",
  "columnar-create",
  ...BATCH_RULES,
] as const;

export type RuleName = (typeof RULE_NAMES)[number];

/** How a pipeline is nested in others. */
interface Nesting {
  /** Its estimated runs; 1 where the graph can change between them. */
  readonly runs: number;
  /** Whether an enclosing step has effects. */
  readonly isInWrite: boolean;
  /** The slots that the enclosing pipelines may have bound. */
  readonly outer: () => Iterable<number>;
}

/** Turns a logical plan into one that the executor can run, with estimated rows. */
export function optimize(
  bound: Pipeline,
  model: CostModel,
  disabled: ReadonlySet<RuleName>,
): Pipeline {
  const logical = disabled.has("normalize-expressions") ? bound : normalizeExpressions(bound);
  const rewrite = (pipeline: Pipeline, rules: Readonly<Record<string, Rule>>): Pipeline =>
    Object.entries(rules).reduce(
      (plan, [name, rule]) => (disabled.has(name as RuleName) ? plan : rule(plan)),
      pipeline,
    );
  const labels = new CarriedLabels(logical);
  const options = {
    model,
    carried: (node: Variable) => (model.uses("carry-labels") ? labels.of(node) : []),
    usesUnions: model.uses("seek-union"),
    usesHashJoins: model.uses("hash-join"),
    usesIndexOrder: !disabled.has("index-order"),
  };
  const planPipeline = (given: Pipeline, nesting: Nesting): Pipeline => {
    const runs = model.uses("outer-hash-join") ? nesting.runs : 1;
    const varying = new Set(runs > 1 ? nesting.outer() : []);
    const keepsTables = runs > 1 || (given === logical && model.uses("outer-hash-join"));
    const planned = rewrite(
      planMatches(rewrite(given, LOGICAL_RULES), { ...options, runs, varying, keepsTables }),
      PHYSICAL_RULES,
    );
    let rows = 1;
    const steps = planned.steps.map((own, at) => {
      let inner: Nesting | undefined;
      const step = transform(own, (part) => {
        if (part.kind !== "pipeline") return undefined;
        inner ??= nestedIn(planned.steps, at, rows, nesting);
        return planPipeline(part, inner);
      });
      rows = step.estimatedRows ?? estimateRows(step, rows);
      return { estimatedRows: rows, ...step };
    });
    return { ...planned, steps };
  };
  const planned = planPipeline(logical, { runs: 1, isInWrite: false, outer: () => [] });
  const plan = disabled.has("automatic-index") ? planned : automaticIndex(planned);
  const counted = disabled.has("count-degree") ? plan : countDegree(plan);
  const marked = disabled.has("columnar-create") ? counted : columnarCreate(counted);
  if (disabled.has("batches")) return marked;
  return inBatches(marked, {
    uses: (rule) => !disabled.has(rule),
    relationships: () => model.count("edge"),
  });
}

/** @param rows - the estimated input rows of the step */
function nestedIn(steps: readonly Step[], at: number, rows: number, parent: Nesting): Nesting {
  const step = steps[at] as Step;
  const isInWrite = parent.isInWrite || hasEffects(step);
  const outer = (): number[] => {
    const outline = transform(step, (part) =>
      part.kind === "pipeline" ? { ...part, steps: [] } : undefined,
    );
    return [...parent.outer(), ...steps.slice(0, at).flatMap(slotsIn), ...slotsIn(outline)];
  };
  const runsOnce = isInWrite || step.op === "hash-join";
  return { runs: runsOnce ? 1 : parent.runs * Math.max(1, rows), isInWrite, outer };
}
