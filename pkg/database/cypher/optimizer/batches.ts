import type { Pipeline, Step } from "../planner/plan.ts";
import { contains, isVolatile, transform } from "../planner/traversal.ts";
import { countLastHop } from "./count-last-hop.ts";
import { intersectLists } from "./intersect-lists.ts";
import { withBuildFilter, withRuntimeFilter } from "./runtime-filter.ts";
import { scanRelationships } from "./scan-relationships.ts";
import { scanWideRanges } from "./scan-wide-ranges.ts";

/** The first enables the others. */
export const BATCH_RULES = [
  "batches",
  "scan-relationships",
  "scan-wide-ranges",
  "intersect-lists",
  "count-last-hop",
  "runtime-filter",
] as const;

export interface BatchOptions {
  uses(rule: (typeof BATCH_RULES)[number]): boolean;
  relationships(): number;
}

/** Setting up batches costs about as much as passing this many rows one at a time. */
const ROWS_MIN = 100;

/**
 * Marks the scans, expansions, filters and aggregations that run on batches of rows. A batch reads
 * ahead, so this applies only where all rows are consumed.
 * @param isConsumed - the pipeline's consumer takes all of its rows
 */
export function inBatches(pipeline: Pipeline, options: BatchOptions, isConsumed = true): Pipeline {
  // No key survives a commit.
  const commits = contains(pipeline, ({ op }) => op === "transactions");
  const given = pipeline.steps.map((step, at) => {
    // Its turns are counted in single rows.
    if (step.op === "race") return step;
    const isRead = (): boolean => consumesAll(pipeline.steps.slice(at + 1), isConsumed);
    return transform(step, (part) => {
      if (part.kind !== "pipeline") return undefined;
      if (step.op !== "hash-join" || part !== step.build)
        return inBatches(
          part,
          options,
          (step.op === "union" || step.op === "disjunction") && isRead(),
        );
      const canFilter = options.uses("runtime-filter") && !commits && isRead();
      const filtered = canFilter ? inBatches(withBuildFilter(step), options) : undefined;
      return filtered?.steps.at(-1)?.isBatched ? filtered : inBatches(part, options);
    });
  });
  if (commits) return { ...pipeline, steps: given };
  const steps: Step[] = [];
  for (let rest: readonly Step[] = given; rest.length > 0;) {
    const end = rest.findIndex((step) => !canBatch(step));
    const run = rest.slice(0, end < 0 ? rest.length : Math.max(1, end));
    rest = rest.slice(run.length);
    const batched =
      end !== 0 && consumesAll(rest, isConsumed) && rewrite(steps, run, rest, options);
    const isFiltered =
      rest.length === 0 ? pipeline.runtimeFilter !== undefined : batched && batched.rest !== rest;
    if (batched && isWorthwhile(batched.run, isFiltered)) {
      steps.push(...batched.run.map((step) => ({ ...step, isBatched: true })));
      rest = batched.rest;
    } else steps.push(...run);
  }
  return { ...pipeline, steps };
}

/** A step with an automatic index has its own operator. A recheck must directly follow its search. */
function canBatch(step: Step): boolean {
  const isKnown =
    isLargeLookup(step) || step.op === "node-scan" || step.op === "expand" || step.op === "filter";
  if (!isKnown || "lookup" in step || "lookups" in step) return false;
  return !isVolatile(step) && !contains(step, ({ kind }) => kind === "recheck");
}

/** A lookup of single entities, as in a load of relationships, gains nothing from batches. */
function isLargeLookup(step: Step): boolean {
  if (step.op === "index-range") return step.rowsPerLookup >= ROWS_MIN;
  return step.op === "index-seek" && step.seeks.length === 1 && step.rowsPerLookup >= ROWS_MIN;
}

function consumesAll(later: readonly Step[], isConsumed: boolean): boolean {
  for (const step of later) {
    if (step.op === "aggregation") return true;
    if (step.op === "sort") return step.presortedBy === undefined;
    if (step.op === "limit" && step.limit !== undefined) return false;
  }
  return isConsumed;
}

/** @returns the run, with an aggregation that follows it, and the remaining steps */
function rewrite(
  before: readonly Step[],
  given: readonly Step[],
  later: readonly Step[],
  { uses, relationships }: BatchOptions,
): { readonly run: readonly Step[]; readonly rest: readonly Step[] } {
  let run = uses("intersect-lists") ? intersectLists(given) : given;
  if (uses("scan-relationships") && before.length === 0)
    run = scanRelationships(run, later, relationships);
  if (uses("scan-wide-ranges")) run = scanWideRanges(run);
  let rest = later;
  const [next] = later;
  if (next?.op === "aggregation" && !isVolatile(next)) {
    run = (uses("count-last-hop") && countLastHop(before, run, next)) || [...run, next];
    rest = later.slice(1);
  } else if (uses("runtime-filter")) rest = withRuntimeFilter(later);
  return { run, rest };
}

/** @param isFiltered - a runtime filter applies to the run's rows */
function isWorthwhile(run: readonly Step[], isFiltered: boolean): boolean {
  const hasWork = run.length > 1 || isFiltered || run[0]?.op === "intersect";
  const isLarge = ({ op, estimatedRows = 1 }: Step): boolean =>
    op === "expand" ? estimatedRows >= ROWS_MIN : op !== "filter" && op !== "aggregation";
  return hasWork && run.some(isLarge);
}
