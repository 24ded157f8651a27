import { groupingKey, type Value } from "../../../../storage/values/index.ts";
import { located, wrongType } from "../../failures.ts";
import { type Aggregate, createAggregate } from "../../functions/aggregates.ts";
import type { AggregateCall, Assignment, StepOf } from "../../planner/plan.ts";
import { canBe, describeKinds, typeOfValue } from "../../types.ts";
import type { Batch, Batches, Vector } from "../batches/batch.ts";
import { compileKernel, compileStoredKernel, type Scope } from "../batches/kernels.ts";
import type { Compiler, Evaluate } from "../compiler.ts";
import { drain, generated, type Operator, PAUSE, ROW, type Signals } from "../cursor.ts";
import { GroupTable } from "../group-table.ts";
import { Reservation } from "../memory.ts";
import type { ExecutionState } from "../state.ts";
import { KEY_BYTES } from "./key-scan.ts";

const STATE_BYTES = 64;
/** Aggregates that keep every value. */
const HOLDS_VALUES: ReadonlySet<string> = new Set(["collect", "percentileCont", "percentileDisc"]);

/** The state of one aggregate call for all groups. */
interface Accumulator {
  /** Starts the next group, whose first row is the statement's row. */
  open(): void;
  /** Adds the statement's row, which stands for `weight` equal rows. */
  add(group: number, weight: number): void;
  /** Adds a batch. @param values - what the call's argument holds; undefined for `count(*)` */
  addAll(groups: readonly number[], values: Vector | undefined, batch: Batch): void;
  result(group: number): Value;
}

type AccumulatorFactory = (memory: Reservation, run: ExecutionState) => Accumulator;

/** The groups of one run of an aggregation, in the order of their first rows. */
class Groups {
  readonly #keys: readonly Evaluate[];
  readonly #run: ExecutionState;
  readonly #memory: Reservation;
  readonly #accumulators: readonly Accumulator[];
  readonly #table: GroupTable;
  /** The keys of the current row, and those of all groups. */
  readonly #values: Value[];
  readonly #groupKeys: Value[] = [];
  /** The group of each row of the current batch. */
  readonly #numbers: number[] = [];
  #count = 0;

  constructor(
    keys: readonly Evaluate[],
    calls: readonly AccumulatorFactory[],
    run: ExecutionState,
  ) {
    this.#keys = keys;
    this.#run = run;
    this.#memory = new Reservation(run.memory);
    this.#accumulators = calls.map((create) => create(this.#memory, run));
    this.#table = new GroupTable(keys.length, this.#memory);
    this.#values = keys.map(() => null);
  }

  addRow(weight: number): void {
    const keys = this.#keys;
    const accumulators = this.#accumulators;
    const run = this.#run;
    for (let at = 0; at < keys.length; at += 1)
      this.#values[at] = (keys[at] as Evaluate)(run.row, run);
    const group = this.#currentGroup();
    for (let at = 0; at < accumulators.length; at += 1)
      (accumulators[at] as Accumulator).add(group, weight);
  }

  /** @param values - the argument of each call */
  addBatch(batch: Batch, keys: readonly Vector[], values: readonly (Vector | undefined)[]): void {
    const numbers = this.#numbers;
    const current = this.#values;
    if (keys.length === 0) while (numbers.length < batch.size) numbers.push(this.#currentGroup());
    for (let row = 0; keys.length > 0 && row < batch.size; row += 1) {
      let isSame = row > 0;
      for (let at = 0; at < keys.length; at += 1) {
        const value = (keys[at] as Vector)[row] as Value;
        isSame &&= value === current[at];
        current[at] = value;
      }
      numbers[row] = isSame ? (numbers[row - 1] as number) : this.#currentGroup();
    }
    for (const [at, accumulator] of this.#accumulators.entries())
      accumulator.addAll(numbers, values[at], batch);
  }

  *results({ keys, calls }: StepOf<"aggregation">): Signals {
    const run = this.#run;
    const { row } = run;
    if (keys.length === 0) this.#currentGroup();
    for (let group = 0; group < this.#count; group += 1) {
      if (run.isDue()) yield PAUSE;
      for (let at = 0; at < keys.length; at += 1)
        row[(keys[at] as Assignment).variable.slot] = this.#groupKeys[
          group * keys.length + at
        ] as Value;
      for (let at = 0; at < calls.length; at += 1)
        row[(calls[at] as AggregateCall).variable.slot] = (
          this.#accumulators[at] as Accumulator
        ).result(group);
      yield ROW;
    }
  }

  release(): void {
    this.#memory.release();
  }

  #currentGroup(): number {
    const values = this.#values;
    const group = values.length === 0 ? 0 : this.#table.numberOf(values);
    if (group < this.#count) return group;
    this.#count += 1;
    this.#memory.grow(STATE_BYTES * this.#accumulators.length);
    for (const value of values) this.#memory.addItem(value, this.#groupKeys.push(value));
    for (const accumulator of this.#accumulators) accumulator.open();
    return group;
  }
}

function compileGroups(
  { keys, calls }: StepOf<"aggregation">,
  c: Compiler,
): (run: ExecutionState) => Groups {
  const evaluates = keys.map(({ variable, value }) =>
    variable.holds === "value" ? c.expression(value) : c.stored(value),
  );
  const factories = calls.map((call) => compileAccumulator(call, c));
  return (run) => new Groups(evaluates, factories, run);
}

export function compileAggregation(step: StepOf<"aggregation">, c: Compiler): Operator {
  const create = compileGroups(step, c);
  return generated(function* (input, run) {
    const groups = create(run);
    try {
      yield* drain(input, () => groups.addRow(1));
      yield* groups.results(step);
    } finally {
      groups.release();
    }
  });
}

/** A batch whose keys or arguments have no kernel is added row by row. */
export function compileBatchAggregation(
  step: StepOf<"aggregation">,
  scope: Scope,
): (input: Batches, run: ExecutionState) => Signals {
  const create = compileGroups(step, scope.c);
  const keys = step.keys.map(({ variable, value }) =>
    (variable.holds === "value" ? compileKernel : compileStoredKernel)(value, scope),
  );
  const calls = step.calls.map(
    ({ name, value }) =>
      value && (name === "count" ? compileStoredKernel : compileKernel)(value, scope),
  );
  const isComplete = (keys: readonly unknown[], values: readonly unknown[]): boolean =>
    !keys.includes(undefined) &&
    step.calls.every(({ value }, at) => value === undefined || values[at] !== undefined);
  const hasKernels = isComplete(keys, calls) && step.calls.every((call) => !call.parameter);
  const addBatch = (groups: Groups, batch: Batch, run: ExecutionState): boolean => {
    const keyVectors = keys.map((kernel) => kernel?.(batch, run));
    const values = calls.map((kernel) => kernel?.(batch, run));
    if (!isComplete(keyVectors, values)) return false;
    groups.addBatch(batch, keyVectors as Vector[], values);
    return true;
  };
  return function* (input, run) {
    const groups = create(run);
    try {
      for (const batch of input) {
        if (batch === undefined) yield PAUSE;
        if (batch === undefined || (hasKernels && addBatch(groups, batch, run))) continue;
        for (let at = 0; at < batch.size; at += 1) {
          batch.load(at, run.row);
          groups.addRow(batch.weights?.[at] ?? 1);
          if (run.isDue(0)) yield PAUSE;
        }
      }
      yield* groups.results(step);
    } finally {
      groups.release();
    }
  };
}

/** Only `count` takes the weight of a row. A plan has weights only if no other call depends on them. */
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
    const add = (group: number, found: Value, weight: number): void => {
      if (found === null || isNew?.(group, found) === false) return;
      if (states === undefined)
        counts[group] = (counts[group] as number) + (isDistinct ? 1 : weight);
      else states.add(group, materialize === undefined ? found : materialize(row, run));
    };
    return {
      open: () => (states === undefined ? counts.push(0) : states.open()),
      add: (group, weight) => add(group, stored === undefined ? true : stored(row, run), weight),
      addAll(groups, values, { size, weights }) {
        for (let at = 0; at < size; at += 1)
          add(
            groups[at] as number,
            values === undefined ? true : (values[at] as Value),
            weights?.[at] ?? 1,
          );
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

type States = Pick<Accumulator, "open" | "result"> & { add(group: number, value: Value): void };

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
