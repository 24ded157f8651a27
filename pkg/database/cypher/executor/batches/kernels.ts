/** Evaluates common expressions for all rows of a batch in one loop per operator. */

import type { Key } from "../../../../storage/keyed-graph.ts";
import type { Value } from "../../../../storage/values/index.ts";
import { located } from "../../failures.ts";
import { isInfallibleTest } from "../../optimizer/infallible.ts";
import type { BinaryOperator } from "../../parser/ast.ts";
import type { Expr, ExprOf } from "../../planner/plan.ts";
import { isEntity } from "../../planner/seeks.ts";
import { contains, slotsIn } from "../../planner/traversal.ts";
import { BOOLEAN } from "../../types.ts";
import type { Compiler } from "../compiler.ts";
import { unlessFailing } from "../expressions/deferred-errors.ts";
import { labelTest } from "../expressions/entities.ts";
import { ARITHMETIC, type Combine, TESTS } from "../expressions/operators.ts";
import { isLarge } from "../memory.ts";
import type { ExecutionState } from "../state.ts";
import { type Batch, newVector, type Vector } from "./batch.ts";

/**
 * The result is valid until the next call. It is undefined if this batch must be evaluated row by
 * row, because of a large value, a deleted entity or an unusual type.
 */
export type Kernel = (batch: Batch, run: ExecutionState) => Vector | undefined;

/** The slots that batches have. Any other variable has one value, in the statement's row. */
export interface Scope {
  readonly slots: readonly number[];
  readonly c: Compiler;
}

/**
 * @param expression - not volatile
 * @returns undefined if it can only be evaluated row by row
 */
export function compileKernel(expression: Expr, scope: Scope): Kernel | undefined {
  if (!slotsIn(expression).some((slot) => scope.slots.includes(slot)))
    return constant(scope.c.expression(expression), scope);
  switch (expression.kind) {
    case "variable":
      return expression.holds === "value" ? compileStoredKernel(expression, scope) : undefined;
    case "property":
      // Row by row, the guards of a similarity read the packed vector and build no list.
      return scope.c.isComparedVector(expression) ? undefined : property(expression, scope);
    case "has-labels":
      return hasLabels(expression, scope);
    case "disjoint": {
      const { left, right } = expression;
      return isEntity(left) && isEntity(right) ? comparison("<>", left, right, scope) : undefined;
    }
    case "is-null": {
      const loop = expression.negated ? isNotNull : isNull;
      return unary(compileStoredKernel(expression.operand, scope), loop, scope);
    }
    case "not":
      return isInfallibleTest(expression.operand)
        ? unary(compileKernel(expression.operand, scope), not, scope)
        : undefined;
    case "lenient": {
      const kernel = compileKernel(expression.operand, scope);
      return kernel && ((batch, run) => unlessFailing(() => kernel(batch, run)));
    }
    case "comparison":
      return compileKernel(asConjunction(expression), scope);
    case "binary":
      return compileBinary(expression, scope);
    default:
      return undefined;
  }
}

/** Like `compileKernel`, but a variable gives what its slot holds, which may be a key. */
export function compileStoredKernel(expression: Expr, scope: Scope): Kernel | undefined {
  if (expression.kind !== "variable") return compileKernel(expression, scope);
  const { slot } = expression;
  if (scope.slots.includes(slot)) return (batch) => batch.vector(slot);
  return constant(scope.c.stored(expression), scope);
}

function constant(evaluate: ReturnType<Compiler["expression"]>, { c }: Scope): Kernel {
  const resultOf = c.local(newVector);
  return ({ size }, run) => {
    const result = resultOf(run);
    const value = evaluate(run.row, run);
    if (!Object.is(result[0], value)) result.fill(value);
    while (result.length < size) result.push(value);
    return result;
  };
}

function property({ target, key }: ExprOf<"property">, { c }: Scope): Kernel | undefined {
  if (!isEntity(target)) return undefined;
  const column = c.column(target.holds, key);
  const resultOf = c.local(newVector);
  return (batch, run) => {
    const keys = batch.vector(target.slot) as (Key | null)[];
    const result = resultOf(run);
    return run.graph.properties(keys, batch.size, column, result) ? result : undefined;
  };
}

function hasLabels({ target, labels }: ExprOf<"has-labels">, { c }: Scope): Kernel | undefined {
  if (!isEntity(target) || contains(labels, ({ kind }) => kind === "dynamic")) return undefined;
  const test = labelTest(labels, c);
  const resultOf = c.local(newVector);
  return (batch, run) => {
    const { size } = batch;
    const keys = batch.vector(target.slot) as (Key | null)[];
    const result = resultOf(run);
    if (!run.graph.labelLists(target.holds, keys, size, result)) return undefined;
    // Entities with the same labels share one list.
    let last: Value = null;
    let holds: boolean | null = null;
    for (let at = 0; at < size; at += 1) {
      const names = result[at] as readonly string[] | null;
      if (names !== last) holds = names === null ? null : test(names, run.row, run);
      last = names;
      result[at] = holds;
    }
    return result;
  };
}

function asConjunction({ operators, operands, at }: ExprOf<"comparison">): Expr {
  const common = { kind: "binary", type: BOOLEAN, at } as const;
  return operators
    .map((operator, index): Expr => {
      const [left, right] = operands.slice(index) as [Expr, Expr];
      return { ...common, operator, left, right };
    })
    .reduce((left, right) => ({ ...common, operator: "AND", left, right }));
}

function compileBinary(expression: ExprOf<"binary">, scope: Scope): Kernel | undefined {
  const { operator, left, right, at } = expression;
  if (operator in SIGNS) return comparison(operator, left, right, scope);
  const [test, combine] = [TESTS[operator], ARITHMETIC[operator]];
  let loop: Loop | undefined;
  if (test !== undefined) loop = (...operands) => apply(test, ...operands);
  else if (combine !== undefined) loop = (...operands) => calculate(combine, at, ...operands);
  // Row by row, the right operand is evaluated only if the left one does not decide.
  else if ((operator === "AND" || operator === "OR") && isInfallibleTest(expression))
    loop = (...operands) => connect(operator === "OR", ...operands);
  return loop && binary(compileKernel(left, scope), compileKernel(right, scope), loop, scope);
}

/** Whether a comparison holds if its left operand is less, equal or greater. */
type Signs = readonly [boolean, boolean, boolean];

const SIGNS: Readonly<Partial<Record<BinaryOperator, Signs>>> = {
  "=": [false, true, false],
  "<>": [true, false, true],
  "<": [true, false, false],
  "<=": [true, true, false],
  ">": [false, false, true],
  ">=": [false, true, true],
};

function comparison(
  operator: BinaryOperator,
  left: Expr,
  right: Expr,
  scope: Scope,
): Kernel | undefined {
  const [signs, test] = [SIGNS[operator] as Signs, TESTS[operator] as Combine];
  const byKey =
    signs[0] === signs[2] && isEntity(left) && isEntity(right) && left.holds === right.holds;
  const compile = byKey ? compileStoredKernel : compileKernel;
  const loop: Loop = (...operands) => compare(signs, test, ...operands);
  return binary(compile(left, scope), compile(right, scope), loop, scope);
}

/** @returns false if the batch must be evaluated row by row */
type Loop = (left: Vector, right: Vector, size: number, into: Vector) => boolean;

function binary(
  left: Kernel | undefined,
  right: Kernel | undefined,
  loop: Loop,
  { c }: Scope,
): Kernel | undefined {
  if (left === undefined || right === undefined) return undefined;
  const resultOf = c.local(newVector);
  return (batch, run) => {
    const one = left(batch, run);
    const other = one && right(batch, run);
    const result = resultOf(run);
    return one && other && loop(one, other, batch.size, result) ? result : undefined;
  };
}

function unary(
  operand: Kernel | undefined,
  loop: (values: Vector, size: number, into: Vector) => void,
  { c }: Scope,
): Kernel | undefined {
  if (operand === undefined) return undefined;
  const resultOf = c.local(newVector);
  return (batch, run) => {
    const values = operand(batch, run);
    if (values === undefined) return undefined;
    loop(values, batch.size, resultOf(run));
    return resultOf(run);
  };
}

function isNull(values: Vector, size: number, into: Vector): void {
  for (let at = 0; at < size; at += 1) into[at] = values[at] === null;
}

function isNotNull(values: Vector, size: number, into: Vector): void {
  for (let at = 0; at < size; at += 1) into[at] = values[at] !== null;
}

function not(values: Vector, size: number, into: Vector): void {
  for (let at = 0; at < size; at += 1) into[at] = values[at] === null ? null : !values[at];
}

function compare(
  signs: Signs,
  test: Combine,
  left: Vector,
  right: Vector,
  size: number,
  into: Vector,
): boolean {
  const [ifLess, ifEqual, ifGreater] = signs;
  for (let at = 0; at < size; at += 1) {
    const one = left[at] as Value;
    const other = right[at] as Value;
    if (typeof one === "number" && typeof other === "number") {
      if (one > other) into[at] = ifGreater;
      else if (one < other) into[at] = ifLess;
      else into[at] = one === other ? ifEqual : test(one, other);
    } else if (ifLess === ifGreater && typeof one === "string" && typeof other === "string")
      into[at] = one === other ? ifEqual : ifLess;
    else if (isLarge(one) || isLarge(other)) return false;
    else into[at] = test(one, other);
  }
  return true;
}

function apply(test: Combine, left: Vector, right: Vector, size: number, into: Vector): boolean {
  for (let at = 0; at < size; at += 1) {
    if (isLarge(left[at] as Value)) return false;
    into[at] = test(left[at] as Value, right[at] as Value);
  }
  return true;
}

/** Strings and lists are left to the row, where their concatenation is checked against the budget. */
function calculate(
  combine: Combine,
  position: number,
  left: Vector,
  right: Vector,
  size: number,
  into: Vector,
): boolean {
  try {
    for (let at = 0; at < size; at += 1) {
      const one = left[at] as Value;
      const other = right[at] as Value;
      if (isSequence(one) || isSequence(other)) return false;
      into[at] = combine(one, other);
    }
  } catch (error) {
    throw located(error, position);
  }
  return true;
}

const isSequence = (value: Value): boolean => typeof value === "string" || Array.isArray(value);

/** @param decisive - the value that decides alone: false for AND, true for OR */
function connect(
  decisive: boolean,
  left: Vector,
  right: Vector,
  size: number,
  into: Vector,
): boolean {
  for (let at = 0; at < size; at += 1) {
    const one = left[at];
    const other = right[at];
    if (one === decisive || other === decisive) into[at] = decisive;
    else into[at] = one === null || other === null ? null : !decisive;
  }
  return true;
}
