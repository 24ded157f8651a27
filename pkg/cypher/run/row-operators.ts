import { groupingKey, order, type Value } from "../../values/index.js";
import type { Compiled, Operator, PlanStep } from "../compile/compiler.js";
import { located, truth, wrongType } from "../compile/failures.js";
import type { Scope } from "../compile/scope.js";
import { canBe, describeKinds, type StaticType, typeOfValue } from "../compile/types.js";
import { type Aggregate, createAggregate } from "../functions/aggregates.js";
import { orderKey } from "../match/range.js";
import type { Row, Rows, Running } from "./running.js";

type Execute = (input: Rows, run: Running) => Rows;

/** An operator whose plan says the same for every graph. */
export function operator(
  name: string,
  details: string,
  execute: Execute,
  children: (run: Running | undefined) => readonly PlanStep[] = () => [],
): Operator {
  const self: Operator = {
    name,
    execute,
    describe: (run) => [{ operator: name, details, children: children(run), ...run?.rowsOf(self) }],
  };
  return self;
}

interface Assignment {
  readonly slot: number;
  readonly compiled: Compiled;
}

export function projectRows(sets: readonly Assignment[], details: string): Operator {
  return operator("Projection", details, function* (input, run) {
    for (const row of input) {
      if (row !== null)
        for (const { slot, compiled } of sets) row[slot] = compiled.evaluate(row, run);
      yield row;
    }
  });
}

export function filterRows(condition: Compiled, at: number, details: string): Operator {
  return operator("Filter", details, function* (input, run) {
    for (const row of input) {
      if (row === null || truth(condition.evaluate(row, run), at) === true) yield row;
      else if (run.isDue()) yield null;
    }
  });
}

export function distinctRows(slots: readonly number[]): Operator {
  return operator("Distinct", "", function* (input, run) {
    const seen = new Set<unknown>();
    for (const row of input) {
      if (row === null) {
        yield null;
        continue;
      }
      const key = keyOf(slots.map((slot) => row[slot] as Value));
      if (seen.has(key)) {
        if (run.isDue()) yield null;
        continue;
      }
      seen.add(key);
      yield row;
    }
  });
}

function keyOf(values: readonly Value[]): unknown {
  return groupingKey(values.length === 1 ? (values[0] as Value) : values);
}

export interface AggregateCall {
  readonly name: string;
  readonly slot: number;
  readonly distinct: boolean;
  /** Absent for `count(*)`. */
  readonly value?: Compiled;
  readonly parameter?: Compiled;
  readonly at?: number;
  readonly kinds?: readonly StaticType["kind"][] | undefined;
}

interface Group {
  readonly row: Row;
  readonly states: readonly {
    readonly state: Aggregate;
    readonly seen: Set<unknown> | undefined;
  }[];
}

export function aggregateRows(
  { frame, imports }: Scope,
  keys: readonly Assignment[],
  calls: readonly AggregateCall[],
  details: string,
): Operator {
  /** A row in which only the imports of the enclosing subquery are bound. */
  const emptyRow = (run: Running): Row =>
    run.argumentRows.get(imports)?.slice() ?? new Array<Value>(frame.width).fill(null);
  const open = (values: readonly Value[], row: Row, run: Running): Group => {
    const own = emptyRow(run);
    keys.forEach(({ slot }, at) => {
      own[slot] = values[at] as Value;
    });
    const states = calls.map(({ name, parameter, distinct }) => ({
      state: createAggregate(name, parameter?.evaluate(row, run) ?? null),
      seen: distinct ? new Set<unknown>() : undefined,
    }));
    return { row: own, states };
  };
  return operator("Aggregation", details, function* (input, run) {
    const groups = new Map<unknown, Group>();
    for (const row of input) {
      if (row === null) {
        yield null;
        continue;
      }
      const values = keys.map(({ compiled }) => compiled.evaluate(row, run));
      const key = keys.length === 0 ? "" : keyOf(values);
      let group = groups.get(key);
      if (group === undefined) {
        group = open(values, row, run);
        groups.set(key, group);
      }
      for (let at = 0; at < calls.length; at += 1) {
        const { state, seen } = group.states[at] as Group["states"][number];
        accumulate(calls[at] as AggregateCall, state, seen, row, run);
      }
      if (run.isDue()) yield null;
    }
    if (keys.length === 0 && groups.size === 0) {
      groups.set("", open([], emptyRow(run), run));
    }
    for (const { row, states } of groups.values()) {
      calls.forEach(({ slot }, at) => {
        row[slot] = (states[at] as Group["states"][number]).state.result();
      });
      yield row;
    }
  });
}

function accumulate(
  { value, at = 0, kinds, name }: AggregateCall,
  state: Aggregate,
  seen: Set<unknown> | undefined,
  row: Row,
  run: Running,
): void {
  if (value === undefined) {
    state.add(true);
    return;
  }
  const found = value.evaluate(row, run);
  if (found === null) return;
  if (kinds !== undefined && !canBe(typeOfValue(found), kinds)) {
    throw wrongType(`${describeKinds(kinds)} in ${name}(…)`, found, at);
  }
  if (seen !== undefined) {
    const key = groupingKey(found);
    if (seen.has(key)) return;
    seen.add(key);
  }
  try {
    state.add(found);
  } catch (error) {
    throw located(error, at);
  }
}

interface SortKey {
  readonly compiled: Compiled;
  readonly descending: boolean;
}

interface Sortable {
  readonly row: Row;
  readonly values: readonly Value[];
}

/**
 * Keeps only the rows that a limit can let through. Rows that sort alike stay in their order.
 * @param isInOrder - the rows come in the order of the first key: it stops behind the last that counts
 */
export function sortRows(
  keys: readonly SortKey[],
  skip: Compiled | undefined,
  limit: Compiled | undefined,
  details: string,
  isInOrder: (run: Running) => boolean = () => false,
): Operator {
  const compare = (left: Sortable, right: Sortable): number => {
    for (let at = 0; at < keys.length; at += 1) {
      const sign = order(left.values[at] as Value, right.values[at] as Value);
      if (sign !== 0) return keys[at]?.descending ? -sign : sign;
    }
    return 0;
  };
  return operator(limit === undefined ? "Sort" : "Top", details, function* (input, run) {
    const most = (limit ? countOf(limit, run) : Infinity) + (skip ? countOf(skip, run) : 0);
    const rows: Sortable[] = [];
    let came = 0;
    let last: Buffer | undefined;
    for (const row of input) {
      if (row === null) {
        yield null;
        continue;
      }
      const values = keys.map(({ compiled }) => compiled.evaluate(row, run));
      if (last !== undefined && !last.equals(orderKey(values[0] as Value))) break;
      came += 1;
      if (came === most && isInOrder(run)) last = orderKey(values[0] as Value);
      rows.push({ row, values });
      if (rows.length > 2 * most + SORT_SLACK_ROWS) rows.sort(compare).splice(most);
      if (run.isDue()) yield null;
    }
    for (const { row } of rows.sort(compare)) yield row;
  });
}

const SORT_SLACK_ROWS = 100;

function countOf(count: Compiled, run: Running): number {
  return count.evaluate([], run) as number;
}

/** @param isExhaustive - consumes all of its input, because producing a row commits writes */
export function limitRows(
  skip: Compiled | undefined,
  limit: Compiled | undefined,
  isExhaustive: boolean,
): Operator {
  const name = limit === undefined ? "Skip" : isExhaustive ? "ExhaustiveLimit" : "Limit";
  return operator(name, "", function* (input, run) {
    let left = skip === undefined ? 0 : countOf(skip, run);
    let rest = limit === undefined ? Infinity : countOf(limit, run);
    for (const row of input) {
      if (row === null) {
        yield null;
        continue;
      }
      // Even LIMIT 0 asks for one row: writes before it happen all the same.
      if (rest <= 0) {
        if (isExhaustive) continue;
        return;
      }
      if (left > 0) {
        left -= 1;
        continue;
      }
      rest -= 1;
      yield row;
      if (rest <= 0 && !isExhaustive) return;
    }
  });
}
