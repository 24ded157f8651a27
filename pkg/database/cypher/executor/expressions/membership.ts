import type { EntityKind } from "../../../../storage/keyed-graph.ts";
import {
  EdgeValue,
  equals,
  groupingKey,
  isList,
  isMap,
  kindOf,
  NodeValue,
  type Value,
} from "../../../../storage/values/index.ts";
import { wrongType } from "../../failures.ts";
import type { Expr, ExprOf } from "../../planner/plan.ts";
import { isEntity } from "../../planner/seeks.ts";
import { contains, slotsIn } from "../../planner/traversal.ts";
import type { Compiler, Evaluate } from "../compiler.ts";
import { OptionalMemory } from "../optional-memory.ts";
import type { ExecutionState } from "../state.ts";

/** A list of at most this length is always searched. */
const SHORT_LIST = 8;
/** Hashing a list costs about as much as this many searches of it. */
const SEARCHES_TO_HASH = 2;

/** `value IN list`. A list that is searched for many rows is evaluated once, and hashed. */
export function compileIn({ left, right }: ExprOf<"binary">, c: Compiler): Evaluate {
  const kind = isEntity(left) ? left.holds : undefined;
  const evaluate = kind === undefined ? c.expression(left) : c.stored(left);
  const listOf = compileMemoized(right, c);
  const membershipOf = c.local((run) => new Membership(kind, run));
  return (row, run) => {
    const value = evaluate(row, run);
    const list = listOf(row, run);
    if (list === null) return null;
    if (!isList(list)) throw wrongType("List", list);
    if (value === null) return list.length === 0 ? false : null;
    return membershipOf(run).has(value, list);
  };
}

/** Evaluates an expression again only if one of its variables or the graph has changed. */
function compileMemoized(expression: Expr, c: Compiler): Evaluate {
  const evaluate = c.expression(expression);
  const isStable = !contains(
    expression,
    ({ isVolatile, op }) => isVolatile === true || op === "procedure",
  );
  const isValue = expression.kind === "variable" && expression.holds === "value";
  if (!isStable || isValue || expression.kind === "parameter") return evaluate;
  const slots = slotsIn(expression);
  const memoOf = c.local(() => ({ revision: -1, inputs: [] as Value[], value: null as Value }));
  return (row, run) => {
    const memo = memoOf(run);
    const { revision } = run.writeSet;
    if (
      memo.revision === revision &&
      slots.every((slot, at) => Object.is(row[slot], memo.inputs[at]))
    )
      return memo.value;
    memo.value = evaluate(row, run);
    memo.revision = revision;
    // The expression's own loop variables keep these values until it is evaluated again.
    for (let at = 0; at < slots.length; at += 1)
      memo.inputs[at] = row[slots[at] as number] as Value;
    return memo.value;
  };
}

/** Tests values against the latest list of one expression. */
class Membership {
  /** Defined if the values are the keys of entities. */
  readonly #kind: EntityKind | undefined;
  readonly #run: ExecutionState;
  readonly #memory: OptionalMemory;
  #list: readonly Value[] = [];
  #epoch = -1;
  /** The comparisons that may still be spent on the list before it is hashed. */
  #credit = 0;
  #hashed: Set<unknown> | undefined;
  /** The items that `#hashed` lacks, with at most one null. */
  #rest: readonly Value[] = [];

  constructor(kind: EntityKind | undefined, run: ExecutionState) {
    this.#kind = kind;
    this.#run = run;
    this.#memory = new OptionalMemory(run);
  }

  has(value: Value, list: readonly Value[]): boolean | null {
    if (list.length <= SHORT_LIST) return this.#search(value, list);
    if (list !== this.#list || this.#epoch !== this.#run.writeSet.epoch) this.#start(list);
    if (this.#credit <= 0) this.#hash();
    if (this.#hashed === undefined || !isHashable(value)) return this.#search(value, list);
    this.#run.probes += 1;
    return this.#hashed.has(groupingKey(value)) || this.#search(value, this.#rest);
  }

  #start(list: readonly Value[]): void {
    this.#list = list;
    this.#epoch = this.#run.writeSet.epoch;
    this.#credit = SEARCHES_TO_HASH * list.length;
    this.#hashed = undefined;
    this.#memory.release();
  }

  #hash(): void {
    this.#credit = Infinity;
    const hashed = new Set<unknown>();
    const rest: Value[] = [];
    let hasNull = false;
    for (const item of this.#list) {
      this.#run.step();
      const own = this.#comparable(item);
      if (own === null) hasNull = true;
      else if (!isHashable(own)) rest.push(item);
      else {
        const key = groupingKey(own);
        if (!this.#memory.addEntry(key)) return;
        hashed.add(key);
      }
    }
    this.#hashed = hashed;
    this.#rest = hasNull ? [...rest, null] : rest;
  }

  #search(value: Value, list: readonly Value[]): boolean | null {
    let result: boolean | null = false;
    let at = 0;
    while (at < list.length && result !== true) {
      const item = this.#comparable(list[at++] as Value);
      const equal =
        typeof value === "number" && typeof item === "number"
          ? value === item
          : equals(value, item);
      if (equal !== false) result = equal;
    }
    this.#credit -= at;
    this.#run.probes += at;
    this.#run.countWork(list);
    return result;
  }

  /** An item in the form of the tested values. False equals no key. */
  #comparable(item: Value): Value {
    if (this.#kind === undefined || item === null) return item;
    const isOfKind =
      (item instanceof NodeValue || item instanceof EdgeValue) && item.kind === this.#kind;
    return isOfKind ? (this.#run.graph.keyOf(item) ?? false) : false;
  }
}

/** Whether a value equals exactly those with its grouping key, and no comparison with it is null. */
function isHashable(value: Value): boolean {
  if (typeof value !== "object") return !Number.isNaN(value);
  if (value === null) return false;
  if (isList(value)) return value.every(isHashable);
  if (isMap(value)) return [...value.values()].every(isHashable);
  // The coordinates 0.0 and -0.0 are equal, but are printed differently.
  return kindOf(value) !== "point" && equals(value, value) === true;
}
