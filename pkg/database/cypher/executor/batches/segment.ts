import type { Pipeline, Step, StepOf, Variable } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import { type Cursor, generated, type Operator } from "../cursor.ts";
import { compileBatchAggregation } from "../operators/aggregation.ts";
import type { ExecutionState } from "../state.ts";
import type { Batches, Stage } from "./batch.ts";
import { compileExpandCount } from "./count.ts";
import {
  compileBatchEndpoints,
  compileBatchExpand,
  compileBatchLookup,
  compileBatchScan,
  compileIntersect,
  compileTypeScan,
} from "./expand.ts";
import { compileBatchFilter, compileRuntimeFilter } from "./filter.ts";
import { compileKernel } from "./kernels.ts";
import { toBatches, toRows } from "./rows.ts";

/** A step that runs on batches, with the live variables of its input and its output. */
export interface BatchedStep {
  readonly step: Step;
  readonly before: readonly Variable[];
  readonly after: readonly Variable[];
}

const slotsOf = (variables: readonly Variable[]): number[] => variables.map(({ slot }) => slot);

/**
 * Compiles consecutive steps that run on batches into one operator. Only the last may aggregate.
 * @param consumer - the next step that is no projection, or else the pipeline. It may have a runtime filter.
 */
export function compileSegment(
  steps: readonly BatchedStep[],
  consumer: Step | Pipeline,
  c: Compiler,
): Operator {
  const gathered = slotsOf((steps[0] as BatchedStep).before);
  const last = (steps.at(-1) as BatchedStep).step;
  const stages: Stage[] = [];
  let slots: readonly number[] = gathered;
  for (const { step, after } of steps) {
    if (step.op === "aggregation") break;
    const carried = slotsOf(after).filter((slot) => slots.includes(slot));
    stages.push(profiled(step, compileStage(step, slots, carried, c), true));
    const bound = slotsOf(boundBy(step));
    if (bound.length > 0) slots = [...new Set([...bound, ...carried])];
  }
  const value = "runtimeFilter" in consumer ? consumer.runtimeFilter : undefined;
  const kernel = value && compileKernel(value, { slots, c });
  if (kernel !== undefined)
    stages.push(
      profiled("op" in consumer ? consumer : last, compileRuntimeFilter(consumer, kernel), false),
    );
  const batchesOf = (input: Cursor, run: ExecutionState): Batches =>
    stages.reduce((batches, stage) => stage(batches, run), toBatches(input, gathered, run));
  if (last.op !== "aggregation")
    return (input, run) => toRows(input, () => batchesOf(input, run), run);
  const aggregate = compileBatchAggregation(last, { slots, c });
  return generated((input, run) => aggregate(batchesOf(input, run), run));
}

function compileStage(
  step: Step,
  slots: readonly number[],
  carried: readonly number[],
  c: Compiler,
): Stage {
  switch (step.op) {
    case "node-scan":
      return compileBatchScan(step, carried);
    case "index-seek":
    case "index-range":
      return compileBatchLookup(step, carried, c);
    case "type-scan":
      return compileTypeScan(step, carried);
    case "endpoints":
      return compileBatchEndpoints(step, carried);
    case "expand":
      return compileBatchExpand(step, carried);
    case "intersect":
      return compileIntersect(step, carried);
    case "expand-count":
      return compileExpandCount(step, c);
    default:
      return compileBatchFilter((step as StepOf<"filter">).predicates, { slots, c });
  }
}

function boundBy(step: Step): readonly Variable[] {
  if (step.op === "node-scan") return [step.node];
  if (step.op === "index-seek" || step.op === "index-range") return [step.variable];
  if (step.op === "type-scan") return [step.edge];
  if (step.op === "endpoints") return [step.relationship.from, step.relationship.to];
  if (step.op === "intersect")
    return [
      ...boundBy({ ...step.first, op: "expand", isInto: false }),
      step.second.relationship.edge,
    ];
  if (step.op !== "expand") return [];
  const { edge, from, to } = step.relationship;
  return [edge, step.isForward ? to : from];
}

/** @param countsRows - the stage's rows are the step's rows */
function profiled(step: Step, stage: Stage, countsRows: boolean): Stage {
  return (input, run) => {
    const { profiler } = run;
    const batches = stage(input, run);
    if (profiler === undefined) return batches;
    return (function* () {
      for (;;) {
        const next = profiler.measure(
          step,
          () => batches.next(),
          ({ value }) => (countsRows ? (value?.size ?? 0) : 0),
        );
        if (next.done) return;
        yield next.value;
      }
    })();
  };
}
