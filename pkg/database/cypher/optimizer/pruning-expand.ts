import type { LengthRange, Pipeline, Step } from "../planner/plan.ts";
import { forEachBackwards, isVolatile, transform } from "../planner/traversal.ts";

/** The search for the nearest nodes recurses as deep as the minimum length. */
const MINIMUM_MAX = 64;

/** Aggregates whose result does not depend on how often a value occurs. */
const IGNORE_DUPLICATES: ReadonlySet<string> = new Set(["min", "max"]);

/** Steps that yield the same set of rows for the same set of input rows. */
const PER_ROW: ReadonlySet<Step["op"]> = new Set([
  "filter",
  "projection",
  "unwind",
  "optional",
  "node-scan",
  "relationship-scan",
  "index-seek",
  "index-range",
  "id-seek",
  "endpoints",
  "expand",
  "var-expand",
  "pruning-expand",
  "repeat",
  "hash-join",
  "dynamic-seek",
  "disjunction",
]);

/**
 * Where only the distinct end nodes of a variable-length pattern count, visits each node once
 * instead of enumerating every path.
 */
export function pruningExpand(pipeline: Pipeline): Pipeline {
  const steps = [...pipeline.steps];
  let isSet = pipeline.isSet === true;
  const withoutRechecks = transform(pipeline, (part) => (part.kind === "recheck" ? {} : undefined));
  forEachBackwards(withoutRechecks, (at, usedLater) => {
    const step = steps[at] as Step;
    if (isSet && step.op === "var-expand") {
      const { edge, range, isRepeatable } = step.relationship;
      const canPrune =
        !usedLater.has(edge.slot) &&
        pays(range as LengthRange) &&
        !isRepeatable &&
        !isVolatile(step);
      if (canPrune) steps[at] = { ...step, op: "pruning-expand" };
    }
    if (isSet && step.op === "optional") steps[at] = { ...step, body: { ...step.body, isSet } };
    if (isSet && step.op === "disjunction")
      steps[at] = { ...step, parts: step.parts.map((part) => ({ ...part, isSet })) };
    isSet = ignoresDuplicates(step, isSet) && !isVolatile(step);
  });
  return { ...pipeline, steps };
}

/** Above a minimum of 1, the nearest nodes need further searches, which cost more than a few short paths. */
const pays = ({ min, max }: LengthRange): boolean =>
  min <= 1 || (min <= MINIMUM_MAX && max > Math.max(min, 3));

/** @param isOutputSet - duplicates among the step's own rows are ignored */
function ignoresDuplicates(step: Step, isOutputSet: boolean): boolean {
  if (step.op === "distinct") return true;
  if (step.op === "aggregation")
    return step.calls.every(({ name, isDistinct }) => isDistinct || IGNORE_DUPLICATES.has(name));
  return isOutputSet && PER_ROW.has(step.op);
}
