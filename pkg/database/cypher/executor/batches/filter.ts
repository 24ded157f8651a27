import type { Value } from "../../../../storage/values/index.ts";
import type { Expr, Pipeline, Step } from "../../planner/plan.ts";
import type { Test } from "../compiler.ts";
import { unlessFailing } from "../expressions/deferred-errors.ts";
import type { ExecutionState } from "../state.ts";
import type { Batch, Batches, Stage, Vector } from "./batch.ts";
import { compileKernel, type Kernel, type Scope } from "./kernels.ts";

/** Each predicate sees only the rows that passed the one before. */
export function compileBatchFilter(predicates: readonly Expr[], scope: Scope): Stage {
  const tests = predicates.map((predicate) => ({
    kernel: compileKernel(predicate, scope),
    test: scope.c.test([predicate]),
  }));
  return function* (input, run) {
    const positions: number[] = [];
    for (const batch of input) {
      for (const { kernel, test } of tests) {
        if (batch === undefined || batch.size === 0) break;
        const results = kernel?.(batch, run);
        const count = results === undefined ? -1 : selectTrue(results, batch.size, positions);
        if (count >= 0) batch.keep(positions, count);
        else yield* filterRows(batch, test, positions, run);
      }
      if (batch?.size !== 0) yield batch;
    }
  };
}

/** @returns the number of positions; -1 if a value is not a boolean, which the row's test reports */
function selectTrue(results: Vector, size: number, positions: number[]): number {
  let count = 0;
  for (let at = 0; at < size; at += 1) {
    const result = results[at];
    if (result === true) positions[count++] = at;
    else if (result !== false && result !== null) return -1;
  }
  return count;
}

function* filterRows(batch: Batch, test: Test, positions: number[], run: ExecutionState): Batches {
  let count = 0;
  for (let at = 0; at < batch.size; at += 1) {
    batch.load(at, run.row);
    if (test(run.row, run)) positions[count++] = at;
    if (run.isDue(0)) yield;
  }
  batch.keep(positions, count);
}

/** Drops the rows that a later sort or join is already known to discard. */
export function compileRuntimeFilter(consumer: Step | Pipeline, kernel: Kernel): Stage {
  return function* (input, run) {
    const positions: number[] = [];
    for (const batch of input) {
      const accepts = run.runtimeFilters?.get(consumer);
      const values = batch && accepts && unlessFailing(() => kernel(batch, run));
      if (batch && accepts && values)
        batch.keep(positions, selectAccepted(values, batch.size, accepts, positions));
      if (batch?.size !== 0) yield batch;
    }
  };
}

function selectAccepted(
  values: Vector,
  size: number,
  accepts: (value: Value) => boolean,
  positions: number[],
): number {
  let count = 0;
  for (let at = 0; at < size; at += 1) if (accepts(values[at] as Value)) positions[count++] = at;
  return count;
}
