import type { EntityKind } from "../../../storage/keyed-graph.ts";
import { tested } from "../planner/lenient-steps.ts";
import type { Expr, Lookup, Pipeline, Step, StepOf, Variable } from "../planner/plan.ts";
import { requiredLabels } from "../planner/seeks.ts";
import { contains, isVolatile, transform, variablesIn } from "../planner/traversal.ts";

/**
 * Lets a pipeline that runs for each row, such as the match of a MERGE, hash the entities that it
 * would otherwise scan each time for equal property values.
 */
export function automaticIndex(plan: Pipeline): Pipeline {
  return withLookups(plan, false, false);
}

function withLookups(pipeline: Pipeline, isRepeated: boolean, isMerge: boolean): Pipeline {
  const firstSource = pipeline.steps.findIndex(({ op }) => op !== "filter" && op !== "projection");
  const steps = pipeline.steps.map((own, at): Step => {
    // The branches of a UNION and the build side of a join run as often as their pipeline.
    const repeats = isRepeated || (own.op !== "union" && own.op !== "hash-join");
    const step = transform(own, (part) =>
      part.kind === "pipeline"
        ? withLookups(part, repeats, own.op === "merge" && part === own.match)
        : undefined,
    );
    const next = pipeline.steps[at + 1];
    // The planner takes a scan instead of a hash join if it expects few input rows.
    const isFirst = at <= firstSource && !isRepeated;
    if (isFirst || next?.op !== "filter" || isVolatile(next)) return step;
    return withLookup(step, next.predicates.map(tested), isMerge);
  });
  return { ...pipeline, steps };
}

function withLookup(step: Step, predicates: readonly Expr[], isMerge: boolean): Step {
  if (step.op === "node-scan" && step.labels.length < 2) {
    const [lookup] = lookupOf(step.node, step.labels[0], predicates, [step.node]);
    return lookup === undefined ? step : { ...step, lookup };
  }
  if (isMerge && (step.op === "index-seek" || step.op === "index-range"))
    return withWiderLookup(step, predicates);
  if (step.op !== "expand" || !isMerge) return step;
  const { edge, from, to, types } = step.relationship;
  const far = step.isForward ? to : from;
  const unbound = step.isInto ? [edge] : [edge, far];
  const labels = predicates.map((one) => requiredLabels(one, far));
  const label = labels.find((names) => names?.length === 1)?.[0];
  const lookups = [
    ...(step.isInto ? [] : lookupOf(far, label, predicates, unbound)),
    ...((types?.length ?? 1) === 1 ? lookupOf(edge, types?.[0], predicates, unbound) : []),
  ];
  return lookups.length === 0 ? step : { ...step, lookups };
}

/** An index may cover only some of the properties, and those may select little. */
function withWiderLookup(
  step: StepOf<"index-seek" | "index-range">,
  predicates: readonly Expr[],
): Step {
  const [used, other] = step.op === "index-seek" ? step.seeks : [step.range];
  if (used === undefined || other !== undefined) return step;
  const { label, properties, isUnique } = used.index;
  const covered = "equal" in used ? used.equal.length : 1;
  const [lookup] = lookupOf(step.variable, label, predicates, [step.variable]);
  if (lookup === undefined || (isUnique && covered === properties.length)) return step;
  return lookup.equal.length > covered ? { ...step, lookup } : step;
}

/** @param unbound - the variables that the step binds, on which no sought value may depend */
function lookupOf(
  variable: Variable,
  name: string | undefined,
  predicates: readonly Expr[],
  unbound: readonly Variable[],
): Lookup[] {
  const entry = (tested: Expr, value: Expr): Lookup["equal"] =>
    tested.kind === "property" &&
    tested.target === variable &&
    !unbound.some(({ slot }) => variablesIn(value).has(slot)) &&
    !contains(value, ({ kind }) => kind === "subquery")
      ? [{ key: tested.key, value }]
      : [];
  const equal = predicates.flatMap((one) =>
    one.kind === "binary" && one.operator === "="
      ? [...entry(one.left, one.right), ...entry(one.right, one.left)]
      : [],
  );
  return equal.length === 0 ? [] : [{ entity: variable.holds as EntityKind, name, equal }];
}
