import {
  add,
  compare,
  divide,
  equals,
  isList,
  modulo,
  multiply,
  negate,
  power,
  subtract,
  type Value,
} from "../../../../storage/values/index.ts";
import { located, truth, wrongType } from "../../failures.ts";
import type { BinaryOperator } from "../../parser/ast.ts";
import type { ExprOf } from "../../planner/plan.ts";
import { isEntity } from "../../planner/seeks.ts";
import type { Compiler, Evaluate } from "../compiler.ts";
import { compileIn } from "./membership.ts";
import { type Matches, toMatches } from "./regular-expression.ts";

export type Combine = (left: Value, right: Value) => Value;

export function compileNot({ operand, at }: ExprOf<"not">, c: Compiler): Evaluate {
  const evaluate = c.expression(operand);
  return (row, run) => {
    const value = truth(evaluate(row, run), at);
    return value === null ? null : !value;
  };
}

export function compileNegate({ operand, at }: ExprOf<"negate">, c: Compiler): Evaluate {
  const evaluate = c.expression(operand);
  return (row, run) => {
    try {
      return negate(evaluate(row, run));
    } catch (error) {
      throw located(error, at);
    }
  };
}

export function compileBinary(expression: ExprOf<"binary">, c: Compiler): Evaluate {
  const { operator, left, right, at } = expression;
  if (operator === "IN") return compileIn(expression, c);
  const byKey =
    (operator === "=" || operator === "<>") &&
    isEntity(left) &&
    isEntity(right) &&
    left.holds === right.holds;
  const [one, other] = byKey
    ? [c.stored(left), c.stored(right)]
    : [c.expression(left), c.expression(right)];
  if (operator === "AND" || operator === "OR" || operator === "XOR")
    return logical(operator, one, other, at);
  if (operator === "=~") return regularExpression(one, other, at);
  const arithmetic = ARITHMETIC[operator];
  if (arithmetic !== undefined) return combined(one, other, arithmetic, at);
  const test = TESTS[operator] as Combine;
  if (right.kind === "literal" && !isList(right.value)) {
    const { value } = right;
    return (row, run) => test(one(row, run), value);
  }
  return (row, run) => test(one(row, run), run.countWork(other(row, run)));
}

function logical(
  operator: "AND" | "OR" | "XOR",
  left: Evaluate,
  right: Evaluate,
  at: number,
): Evaluate {
  if (operator === "XOR") {
    return (row, run) => {
      const one = truth(left(row, run), at);
      const other = truth(right(row, run), at);
      return one === null || other === null ? null : one !== other;
    };
  }
  /** The value that decides alone: false for AND, true for OR. */
  const decisive = operator === "OR";
  return (row, run) => {
    const one = truth(left(row, run), at);
    if (one === decisive) return decisive;
    const other = truth(right(row, run), at);
    if (other === decisive) return decisive;
    return one === null || other === null ? null : !decisive;
  };
}

function combined(one: Evaluate, other: Evaluate, combine: Combine, at: number): Evaluate {
  return (row, run) => {
    const a = one(row, run);
    const b = other(row, run);
    if (typeof a !== "number" || typeof b !== "number") run.memory.checkConcatenation(a, b);
    try {
      return run.countWork(combine(a, b));
    } catch (error) {
      throw located(error, at);
    }
  };
}

export const ARITHMETIC: Readonly<Partial<Record<BinaryOperator, Combine>>> = {
  "+": add,
  "||": concatenate,
  "-": subtract,
  "*": multiply,
  "/": divide,
  "%": modulo,
  "^": power,
};

function concatenate(left: Value, right: Value): Value {
  if (left === null || right === null) return null;
  if (typeof left === "string" && typeof right === "string") return left + right;
  if (isList(left) && isList(right)) return left.concat(right);
  throw wrongType("two strings or two lists", typeof left === "string" ? right : left);
}

/** A plain number is an INTEGER or a FLOAT, and JavaScript compares two of them as Cypher does. */
const ordered =
  (holds: (left: number, right: number) => boolean): Combine =>
  (left, right) => {
    if (typeof left === "number" && typeof right === "number") return holds(left, right);
    const sign = compare(left, right);
    return sign === null ? null : holds(sign, 0);
  };

const isEqual = (left: Value, right: Value): boolean | null =>
  typeof left === "number" && typeof right === "number" ? left === right : equals(left, right);

const text =
  (holds: (left: string, right: string) => boolean): Combine =>
  (left, right) =>
    typeof left === "string" && typeof right === "string" ? holds(left, right) : null;

export const TESTS: Readonly<Partial<Record<BinaryOperator, Combine>>> = {
  "=": isEqual,
  "<>": (left, right) => {
    const equal = isEqual(left, right);
    return equal === null ? null : !equal;
  },
  "<": ordered((left, right) => left < right),
  "<=": ordered((left, right) => left <= right),
  ">": ordered((left, right) => left > right),
  ">=": ordered((left, right) => left >= right),
  "STARTS WITH": text((left, right) => left.startsWith(right)),
  "ENDS WITH": text((left, right) => left.endsWith(right)),
  CONTAINS: text((left, right) => left.includes(right)),
};

/** Patterns match the whole text, as in Java. */
function regularExpression(one: Evaluate, other: Evaluate, at: number): Evaluate {
  let source: string | undefined;
  let matches: Matches = () => false;
  return (row, run) => {
    const value = one(row, run);
    const pattern = other(row, run);
    if (typeof value !== "string" || typeof pattern !== "string") return null;
    if (pattern !== source) {
      matches = toMatches(pattern, at);
      source = pattern;
    }
    return matches(value);
  };
}

/** `a < b <= c` is `a < b AND b <= c`, with b evaluated once. */
export function compileChain(expression: ExprOf<"comparison">, c: Compiler): Evaluate {
  const operands = expression.operands.map(c.expression);
  const tests = expression.operators.map((operator) => TESTS[operator]);
  return (row, run) => {
    let left = (operands[0] as Evaluate)(row, run);
    let unknown = false;
    for (let at = 0; at < tests.length; at += 1) {
      const right = (operands[at + 1] as Evaluate)(row, run);
      const holds = (tests[at] as Combine)(left, right);
      if (holds === false) return false;
      unknown ||= holds === null;
      left = right;
    }
    return unknown ? null : true;
  };
}
