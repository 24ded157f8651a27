import type { StatementMemory } from "../statement-memory.js";
import { addIntervals, packInterval, unpackInterval } from "../types/interval.js";
import type { Aggregate } from "./function.js";
import { groupMeter } from "./metering.js";

interface VarianceState {
  readonly count: number;
  readonly mean: number;
  /** Sum of squared deviations from the mean (Welford's algorithm). */
  readonly squares: number;
}

const varianceAggregate = (
  finish: (varianceAggregate: VarianceState) => number | null,
): Aggregate<VarianceState> => ({
  start: () => ({ count: 0, mean: 0, squares: 0 }),
  step: (state, value) => {
    if (value === null) return state;
    const count = state.count + 1;
    const difference = Number(value) - state.mean;
    const mean = state.mean + difference / count;
    return { count, mean, squares: state.squares + difference * (Number(value) - mean) };
  },
  result: finish,
});

const variance = ({ count, squares }: VarianceState, correction: number) =>
  count > correction ? squares / (count - correction) : null;
const root = (value: number | null) => (value === null ? null : Math.sqrt(value));

const sumOfIntervals: Aggregate<string | null> = {
  start: () => null,
  step: (sum, value) => {
    if (value === null || sum === null) return sum ?? (value as string | null);
    return packInterval(addIntervals(unpackInterval(sum), unpackInterval(value as string)));
  },
  result: (sum) => sum,
};

export const aggregateFunctions = (
  memory: StatementMemory,
): Readonly<Record<string, Aggregate>> => ({
  group: groupMeter(memory) as unknown as Aggregate,
  var_samp: varianceAggregate((one) => variance(one, 1)) as unknown as Aggregate,
  var_pop: varianceAggregate((one) => variance(one, 0)) as unknown as Aggregate,
  stddev_samp: varianceAggregate((one) => root(variance(one, 1))) as unknown as Aggregate,
  stddev_pop: varianceAggregate((one) => root(variance(one, 0))) as unknown as Aggregate,
  sum_interval: sumOfIntervals as unknown as Aggregate,
});
