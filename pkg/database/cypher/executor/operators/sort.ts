import { order, type Value } from "../../../../storage/values/index.ts";
import type { SortKey, StepOf } from "../../planner/plan.ts";
import type { Compiler, Evaluate, Live } from "../compiler.ts";
import { drain, generated, type Operator, PAUSE, ROW } from "../cursor.ts";
import { Reservation } from "../memory.ts";
import { compileCount } from "./limit.ts";

/** A row's sort keys, followed by its saved slots. */
type Sortable = Value[];

const SORTABLE_BYTES = 48;
/** A top-k sort discards its surplus when it has twice its count and this many rows. */
const SLACK_ROWS = 16;

/** A stable sort. With `top` it keeps only the rows that can still be among the first. */
export function compileSort(step: StepOf<"sort">, c: Compiler, live: Live): Operator {
  const { keys, top, presortedBy } = step;
  const evaluates = keys.map(({ value }) => c.expression(value));
  const slots = live.after().map(({ slot }) => slot);
  const counts = top?.map((count) => compileCount(count, c));
  const compare = comparator(keys.map(({ isDescending }) => (isDescending ? -1 : 1)));
  return generated(function* (input, run) {
    const { row } = run;
    const most = counts?.reduce((sum, count) => sum + count(run), 0) ?? Infinity;
    const memory = new Reservation(run.memory);
    const account = (one: Sortable): void => {
      memory.grow(SORTABLE_BYTES);
      for (const value of one) memory.addItem(value, rows.length);
    };
    const rows: Sortable[] = [];
    let candidate: Sortable = [];
    let worst: Sortable | undefined;
    try {
      yield* drain(input, () => {
        for (let at = 0; at < evaluates.length; at += 1)
          candidate[at] = (evaluates[at] as Evaluate)(row, run);
        if (presortedBy !== undefined)
          run.sortedRows[presortedBy] = (run.sortedRows[presortedBy] ?? 0) + 1;
        if (worst !== undefined && compare(candidate, worst) >= 0) return true;
        for (const slot of slots) candidate.push(row[slot] as Value);
        rows.push(candidate);
        account(candidate);
        candidate = [];
        if (rows.length < 2 * most + SLACK_ROWS) return true;
        rows.sort(compare).length = most;
        worst = rows.at(-1);
        if (worst !== undefined && step.runtimeFilter !== undefined)
          run.setRuntimeFilter(step, notAfter(worst[0] as Value, keys[0] as SortKey));
        memory.release();
        rows.forEach(account);
        return true;
      });
      for (const saved of rows.sort(compare).slice(0, most)) {
        if (run.isDue()) yield PAUSE;
        for (let at = 0; at < slots.length; at += 1)
          row[slots[at] as number] = saved[keys.length + at] as Value;
        yield ROW;
      }
    } finally {
      run.runtimeFilters?.delete(step);
      memory.release();
    }
  });
}

function notAfter(bound: Value, { isDescending }: SortKey): (value: Value) => boolean {
  const sign = isDescending ? -1 : 1;
  return (value) => {
    const difference =
      typeof value === "number" && typeof bound === "number" ? value - bound : Number.NaN;
    return (Number.isNaN(difference) ? order(value, bound) : difference) * sign <= 0;
  };
}

function comparator(signs: readonly number[]): (left: Sortable, right: Sortable) => number {
  return (left, right) => {
    for (let at = 0; at < signs.length; at += 1) {
      const one = left[at] as Value;
      const other = right[at] as Value;
      if (one === other) continue;
      const difference =
        typeof one === "number" && typeof other === "number" ? one - other : Number.NaN;
      const sign = Number.isNaN(difference) ? order(one, other) : difference;
      if (sign !== 0) return sign * (signs[at] as number);
    }
    return 0;
  };
}
