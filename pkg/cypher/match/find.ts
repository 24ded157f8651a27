import type { Row, Rows, Running } from "../run/running.js";
import { planMatch, type Step } from "./plan.js";
import { runSteps, single } from "./run-steps.js";
import type { MatchSpec } from "./spec.js";

/** The matches that belong to one row. */
export function findMatches(spec: MatchSpec): (row: Row, run: Running) => Rows {
  return (row, run) => runSteps(spec, planOf(spec, run), single(row.slice()), run);
}

/** Made once per execution, when the indexes and counts are known. */
export function planOf(spec: MatchSpec, run: Running): readonly Step[] {
  let steps = run.plans.get(spec);
  if (steps === undefined) {
    steps = planMatch(spec, run.writeSet);
    run.plans.set(spec, steps);
  }
  return steps as readonly Step[];
}
