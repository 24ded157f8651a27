import { groupingKey, type Value } from "../../../values/index.js";
import { located, wrongType } from "../../failures.js";
import { type Aggregate, createAggregate } from "../../functions/aggregates.js";
import type { AggregateCall, Assignment, StepOf } from "../../planner/plan.js";
import { canBe, describeKinds, typeOfValue } from "../../types.js";
import type { Compiler, Evaluate } from "../compiler.js";
import { drain, generated, type Operator, PAUSE, ROW } from "../cursor.js";
import { GroupTable } from "../group-table.js";
import { Reservation } from "../memory.js";
import type { ExecutionState } from "../state.js";
import { KEY_BYTES } from "./key-scan.js";

const STATE_BYTES = 64;
/** Aggregates that keep every value. */
const HOLDS_VALUES: ReadonlySet<string> = new Set(["collect", "percentileCont", "percentileDisc"]);

/** The state of one aggregate call for all groups. */
interface Accumulator {
  /** Starts the next group, whose first row is the statement's row. */
  open(): void;
  add(group: number): void;
  result(group: number): Value;
}

type AccumulatorFactory = (memory: Reservation, run: ExecutionState) => Accumulator;

export function compileAggregation({ keys, calls }: StepOf<"aggregation">, c: Compiler): Operator {
  const evaluates = keys.map(({ variable, value }) =>
    variable.holds === "value" ? c.expression(value) : c.stored(value),
  );
  const factories = calls.map((call) => compileAccumulator(call, c));
  return generated(function* (input, run) {
    const { row } = run;
    const memory = new Reservation(run.memory);
    const accumulators = factories.map((create) => create(memory, run));
    const table = new GroupTable(keys.length, memory);
    const values: Value[] = keys.map(() => null);
    const groupKeys: Value[] = [];
    let groups = 0;
    const open = (): void => {
      groups += 1;
      memory.grow(STATE_BYTES * accumulators.length);
      for (const value of values) memory.addItem(value, groupKeys.push(value));
      for (const accumulator of accumulators) accumulator.open();
    };
    try {
      yield* drain(input, () => {
        for (let at = 0; at < evaluates.length; at += 1)
          values[at] = (evaluates[at] as Evaluate)(row, run);
        const group = evaluates.length === 0 ? 0 : table.numberOf(values);
        if (group === groups) open();
        for (let at = 0; at < accumulators.length; at += 1)
          (accumulators[at] as Accumulator).add(group);
      });
      if (keys.length === 0 && groups === 0) open();
      for (let group = 0; group < groups; group += 1) {
        if (run.isDue()) yield PAUSE;
        for (let at = 0; at < keys.length; at += 1)
          row[(keys[at] as Assignment).variable.slot] = groupKeys[
            group * keys.length + at
          ] as Value;
        for (let at = 0; at < calls.length; at += 1)
          row[(calls[at] as AggregateCall).variable.slot] = (
            accumulators[at] as Accumulator
          ).result(group);
        yield ROW;
      }
    } finally {
      memory.release();
    }
  });
}

function compileAccumulator(call: AggregateCall, c: Compiler): AccumulatorFactory {
  const { name, value, isDistinct } = call;
  const stored = value && c.stored(value);
  // Keys stand for their entities until a value is needed.
  const materialize =
    value?.kind === "variable" && value.holds !== "value" ? c.expression(value) : undefined;
  const create = name === "count" ? undefined : compileStates(call, c);
  return (memory, run) => {
    const { row } = run;
    const counts: number[] = [];
    const states = create?.(memory, run);
    const isNew = isDistinct ? distinctFilter(memory) : undefined;
    return {
      open: () => (states === undefined ? counts.push(0) : states.open()),
      add(group) {
        const found = stored === undefined ? true : stored(row, run);
        if (found === null || isNew?.(group, found) === false) return;
        if (states === undefined) counts[group] = (counts[group] as number) + 1;
        else states.add(group, materialize === undefined ? found : materialize(row, run));
      },
      result: (group) => (states === undefined ? (counts[group] as number) : states.result(group)),
    };
  };
}

function distinctFilter(memory: Reservation): (group: number, value: Value) => boolean {
  const seen: Set<unknown>[] = [];
  return (group, value) => {
    const key = typeof value === "number" ? value : groupingKey(value);
    if (seen[group] === undefined) memory.grow(4 * KEY_BYTES);
    seen[group] ??= new Set();
    if (seen[group].has(key)) return false;
    memory.grow(KEY_BYTES + memory.sizeOf(key));
    seen[group].add(key);
    return true;
  };
}

type States = Omit<Accumulator, "add"> & { add(group: number, value: Value): void };

function compileStates(
  { name, parameter, at }: AggregateCall,
  c: Compiler,
): (memory: Reservation, run: ExecutionState) => States {
  const second = parameter && c.expression(parameter);
  const kinds = c.functions.find(name)?.parameters[0]?.kinds;
  const holdsValues = HOLDS_VALUES.has(name);
  return (memory, run) => {
    const states: Aggregate[] = [];
    let held = 0;
    return {
      open: () => states.push(createAggregate(name, second?.(run.row, run) ?? null)),
      add(group, value) {
        if (kinds !== undefined && typeof value !== "number" && !canBe(typeOfValue(value), kinds))
          throw wrongType(`${describeKinds(kinds)} in ${name}(…)`, value, at);
        if (holdsValues) memory.addItem(value, ++held);
        try {
          (states[group] as Aggregate).add(value);
        } catch (error) {
          throw located(error, at);
        }
      },
      result: (group) => (states[group] as Aggregate).result(),
    };
  };
}
