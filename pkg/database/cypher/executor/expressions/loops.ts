import { isList, type Value } from "../../../../storage/values/index.ts";
import { truth, wrongType } from "../../failures.ts";
import type { ExprOf } from "../../planner/plan.ts";
import type { Compiler, Evaluate } from "../compiler.ts";
import { ListBuilder } from "../memory.ts";

/** The items of a list; undefined for null. */
function itemsOf(value: Value, at: number): readonly Value[] | undefined {
  if (value === null) return undefined;
  if (isList(value)) return value;
  throw wrongType("List", value, at);
}

export function compileComprehension(
  expression: ExprOf<"list-comprehension">,
  c: Compiler,
): Evaluate {
  const {
    item: { slot },
    at,
  } = expression;
  const [list, map] = [c.expression(expression.list), c.expression(expression.map)];
  const where = expression.where && c.expression(expression.where);
  return (row, run) => {
    const items = itemsOf(list(row, run), at);
    if (items === undefined) return null;
    const result = new ListBuilder(run.memory);
    for (const item of items) {
      run.step();
      row[slot] = item;
      if (where === undefined || where(row, run) === true) result.add(map(row, run));
    }
    return result.finish();
  };
}

export function compileQuantifier(expression: ExprOf<"quantifier">, c: Compiler): Evaluate {
  const {
    item: { slot },
    at,
  } = expression;
  const [list, where] = [c.expression(expression.list), c.expression(expression.where)];
  const decide = QUANTIFIERS[expression.quantifier];
  return (row, run) => {
    const items = itemsOf(list(row, run), at);
    if (items === undefined) return null;
    let yes = 0;
    let unknown = 0;
    for (const item of items) {
      run.step();
      row[slot] = item;
      const answer = truth(where(row, run), at);
      if (answer === true) yes += 1;
      else if (answer === null) unknown += 1;
    }
    return decide(yes, unknown, items.length);
  };
}

type Decide = (yes: number, unknown: number, all: number) => boolean | null;

const QUANTIFIERS: Readonly<Record<"all" | "any" | "none" | "single", Decide>> = {
  all: (yes, unknown, all) => (yes + unknown < all ? false : unknown > 0 ? null : true),
  any: (yes, unknown) => (yes > 0 ? true : unknown > 0 ? null : false),
  none: (yes, unknown) => (yes > 0 ? false : unknown > 0 ? null : true),
  single: (yes, unknown) => (yes > 1 ? false : unknown > 0 ? null : yes === 1),
};

/** Sizing the accumulator at every step would make the loop quadratic. */
const SIZE_EVERY = 64;

export function compileReduce(expression: ExprOf<"reduce">, c: Compiler): Evaluate {
  const { accumulator, item, at } = expression;
  const [initial, list, body] = [expression.initial, expression.list, expression.body].map(
    c.expression,
  ) as [Evaluate, Evaluate, Evaluate];
  return (row, run) => {
    let result = initial(row, run);
    const items = itemsOf(list(row, run), at);
    if (items === undefined) return null;
    for (let index = 0; index < items.length; index += 1) {
      run.step();
      row[accumulator.slot] = result;
      row[item.slot] = items[index] as Value;
      const before = run.memory.allocated;
      result = body(row, run);
      if (index % SIZE_EVERY === SIZE_EVERY - 1 || run.memory.allocated !== before)
        run.memory.checkValue(result);
    }
    return result;
  };
}
