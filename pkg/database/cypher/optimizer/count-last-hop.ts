import type { AggregateCall, Expr, Relationship, Step, StepOf } from "../planner/plan.ts";
import { slotsIn } from "../planner/traversal.ts";
import { isInfallibleTest } from "./infallible.ts";

/** Aggregates that can take a number of equal rows at once. */
const TAKES_WEIGHTS: ReadonlySet<string> = new Set(["count", "min", "max"]);

/**
 * Replaces a final expansion by the number of its rows, if the aggregation only counts them.
 * @param before - the steps before the run
 * @returns the run with the aggregation; undefined if the rule does not apply
 */
export function countLastHop(
  before: readonly Step[],
  run: readonly Step[],
  aggregation: StepOf<"aggregation">,
): readonly Step[] | undefined {
  const at = run.findLastIndex(({ op }) => op !== "filter");
  const last = run[at];
  if (last?.op !== "expand" || last.isInto) return undefined;
  const { relationship, isForward } = last;
  const { edge, from, to } = relationship;
  const bound = [edge.slot, (isForward ? to : from).slot];
  const calls = aggregation.calls.map((call) => withoutVariables(call, bound));
  if (!calls.every(({ name, isDistinct }) => isDistinct || TAKES_WEIGHTS.has(name)))
    return undefined;
  if (slotsIn([aggregation.keys, calls]).some((slot) => bound.includes(slot))) return undefined;

  const earlier = [...before, ...run.slice(0, at)];
  const matched = earlier.flatMap(relationshipsOf);
  const isLocal = (slot: number): boolean => [edge, from, to].some((one) => one.slot === slot);
  const predicates: Expr[] = [];
  const excluded = new Set<Relationship>();
  for (const predicate of run
    .slice(at)
    .flatMap((step) => (step.op === "filter" ? step.predicates : []))) {
    const slots = slotsIn(predicate);
    const other = matched.findLast((one) => slots.includes(one.edge.slot));
    if (predicate.kind === "disjoint" && slots.includes(edge.slot) && other) excluded.add(other);
    else if (slots.every(isLocal) && isInfallibleTest(predicate)) predicates.push(predicate);
    else return undefined;
  }
  // With predicates, the gain is that a node that many rows reach is expanded once.
  if (predicates.length > 0 && matched.length === 0) return undefined;
  const counted: Step = {
    op: "expand-count",
    relationship,
    isForward,
    predicates,
    excluded: [...excluded],
    estimatedRows: earlier.at(-1)?.estimatedRows ?? 1,
  };
  return [...run.slice(0, at), counted, { ...aggregation, calls }];
}

/** What an expansion binds is never null, so counting it is counting rows. */
function withoutVariables(call: AggregateCall, bound: readonly number[]): AggregateCall {
  const { name, isDistinct, value } = call;
  const countsRows =
    name === "count" && !isDistinct && value?.kind === "variable" && bound.includes(value.slot);
  return countsRows ? { ...call, value: undefined } : call;
}

function relationshipsOf(step: Step): readonly Relationship[] {
  // All branches of a union match the same relationships.
  const nested =
    step.op === "hash-join" ? step.build : step.op === "disjunction" ? step.parts[0] : undefined;
  if (nested !== undefined) {
    const isKept = ({ edge, from, to }: Relationship): boolean =>
      [edge, from, to].every((variable) => nested.outputs.includes(variable));
    return nested.steps.flatMap(relationshipsOf).filter(isKept);
  }
  if (step.op === "intersect") return [step.first.relationship, step.second.relationship];
  const isSingle =
    step.op === "expand" || step.op === "relationship-scan" || step.op === "endpoints";
  return isSingle ? [step.relationship] : [];
}
