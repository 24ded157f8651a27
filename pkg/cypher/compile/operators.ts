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
} from "../../values/index.js";
import type { BinaryOperator, ComparisonOperator, Expression } from "../parser/ast.js";
import type { Compiled, Compiler, Evaluate } from "./compiler.js";

import { expectKinds, located, truth, typeMismatch, wrongType } from "./failures.js";
import { type Matches, toMatches } from "./regular-expression.js";
import type { Scope } from "./scope.js";
import {
  ANY,
  BOOLEAN,
  common,
  FLOAT,
  INTEGER,
  isNumber,
  listOf,
  STRING,
  type StaticType,
} from "./types.js";

type Binary = Extract<Expression, { kind: "binary" }>;
type Combine = (left: Value, right: Value) => Value;

export function compileNot(operand: Compiled, at: number): Compiled {
  const { evaluate } = operand;
  return {
    type: BOOLEAN,
    evaluate: (row, run) => {
      const value = truth(evaluate(row, run), at);
      return value === null ? null : !value;
    },
  };
}

export function compileSign(operand: Compiled, operator: "-" | "+", at: number): Compiled {
  expectKinds(operand, ["number", "duration"], at);
  const { evaluate, type } = operand;
  if (operator === "+") return operand;
  if (operand.constant !== undefined) {
    const value = guarded(() => negate(operand.constant as Value), at);
    return { type, constant: value, evaluate: () => value };
  }
  return { type, evaluate: (row, run) => guarded(() => negate(evaluate(row, run)), at) };
}

function guarded(compute: () => Value, at: number): Value {
  try {
    return compute();
  } catch (error) {
    throw located(error, at);
  }
}

export function compileBinary(c: Compiler, expression: Binary, scope: Scope): Compiled {
  const { operator } = expression;
  if (operator === "AND" || operator === "OR" || operator === "XOR") {
    return compileLogic(c, expression, scope);
  }
  const left = c.expression(expression.left, scope);
  const right = c.expression(expression.right, scope);
  const arithmetic = ARITHMETIC[operator];
  if (arithmetic !== undefined) {
    const type = arithmeticType(operator, left.type, right.type, expression.at);
    return { type, evaluate: combined(left, right, arithmetic, expression.at) };
  }
  if (operator === "IN") expectKinds(right, ["list"], expression.right.at);
  return { type: BOOLEAN, evaluate: compileTest(operator, left, right, expression.at) };
}

function compileLogic(c: Compiler, expression: Binary, scope: Scope): Compiled {
  const { at, operator } = expression;
  const left = c.predicate(expression.left, scope).evaluate;
  const right = c.predicate(expression.right, scope).evaluate;
  if (operator === "XOR") {
    const evaluate: Evaluate = (row, run) => {
      const one = truth(left(row, run), at);
      const other = truth(right(row, run), at);
      return one === null || other === null ? null : one !== other;
    };
    return { type: BOOLEAN, evaluate };
  }
  /** The value that decides alone: false for AND, true for OR. */
  const decisive = operator === "OR";
  const evaluate: Evaluate = (row, run) => {
    const one = truth(left(row, run), at);
    if (one === decisive) return decisive;
    const other = truth(right(row, run), at);
    if (other === decisive) return decisive;
    return one === null || other === null ? null : !decisive;
  };
  return { type: BOOLEAN, evaluate };
}

function combined(left: Compiled, right: Compiled, combine: Combine, at: number): Evaluate {
  const one = left.evaluate;
  const other = right.evaluate;
  return (row, run) => {
    const a = one(row, run);
    const b = other(row, run);
    try {
      return run.countWork(combine(a, b));
    } catch (error) {
      throw located(error, at);
    }
  };
}

const ARITHMETIC: Readonly<Partial<Record<BinaryOperator, Combine>>> = {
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
  if (isList(left) && isList(right)) return [...left, ...right];
  throw wrongType("two strings or two lists", typeof left === "string" ? right : left);
}

const TIMES: readonly StaticType["kind"][] = [
  "date",
  "time",
  "localtime",
  "datetime",
  "localdatetime",
  "duration",
];

function arithmeticType(
  operator: BinaryOperator,
  left: StaticType,
  right: StaticType,
  at: number,
): StaticType {
  const kinds = [left.kind, right.kind];
  if (operator === "+" || operator === "||") return sumType(left, right);
  for (const type of [left, right]) {
    const fits =
      isNumber(type) ||
      type.kind === "any" ||
      type.kind === "null" ||
      (operator !== "%" && operator !== "^" && TIMES.includes(type.kind));
    if (!fits) throw typeMismatch("Float, Integer or Duration", type, at);
  }
  if (!isNumber(left) || !isNumber(right)) return ANY;
  if (operator === "^" || kinds.includes("float")) return FLOAT;
  return common(left, right);
}

function sumType(left: StaticType, right: StaticType): StaticType {
  if (left.kind === "list" && right.kind === "list") return common(left, right);
  if (left.kind === "list") return listOf(common(left.item ?? ANY, right));
  if (right.kind === "list") return listOf(common(right.item ?? ANY, left));
  if (left.kind === "string" && right.kind === "string") return STRING;
  if (!isNumber(left) || !isNumber(right)) return ANY;
  return left.kind === "integer" && right.kind === "integer" ? INTEGER : common(left, right);
}

function compileTest(
  operator: BinaryOperator,
  left: Compiled,
  right: Compiled,
  at: number,
): Evaluate {
  const one = left.evaluate;
  const other = right.evaluate;
  const { constant } = right;
  if (operator === "=" && (typeof constant === "string" || typeof constant === "number")) {
    return (row, run) => {
      const value = one(row, run);
      return typeof value === typeof constant ? value === constant : equals(value, constant);
    };
  }
  if (operator === "=~") return regularExpression(one, right, at);
  const test = TESTS[operator] as Combine;
  return (row, run) => test(one(row, run), run.countWork(other(row, run)));
}

const ordered =
  (holds: (sign: number) => boolean): Combine =>
  (left, right) => {
    const sign = compare(left, right);
    return sign === null ? null : holds(sign);
  };

const text =
  (holds: (left: string, right: string) => boolean): Combine =>
  (left, right) =>
    typeof left === "string" && typeof right === "string" ? holds(left, right) : null;

const TESTS: Readonly<Partial<Record<BinaryOperator, Combine>>> = {
  "=": equals,
  "<>": (left, right) => {
    const equal = equals(left, right);
    return equal === null ? null : !equal;
  },
  "<": ordered((sign) => sign < 0),
  "<=": ordered((sign) => sign <= 0),
  ">": ordered((sign) => sign > 0),
  ">=": ordered((sign) => sign >= 0),
  "STARTS WITH": text((left, right) => left.startsWith(right)),
  "ENDS WITH": text((left, right) => left.endsWith(right)),
  CONTAINS: text((left, right) => left.includes(right)),
  IN: isIn,
};

function isIn(value: Value, list: Value): boolean | null {
  if (list === null) return null;
  if (!isList(list)) throw wrongType("List", list);
  let unknown = false;
  for (const item of list) {
    const equal = equals(value, item);
    if (equal === true) return true;
    unknown ||= equal === null;
  }
  return unknown ? null : false;
}

/** Patterns match the whole text, as in Java. */
function regularExpression(one: Evaluate, right: Compiled, at: number): Evaluate {
  let source: string | undefined;
  let matches: Matches = () => false;
  return (row, run) => {
    const value = one(row, run);
    const pattern = right.evaluate(row, run);
    if (typeof value !== "string" || typeof pattern !== "string") return null;
    if (pattern !== source) {
      matches = toMatches(pattern, at);
      source = pattern;
    }
    return matches(value);
  };
}

/** `a < b <= c` is `a < b AND b <= c`, with b evaluated once. */
export function compileChain(
  c: Compiler,
  expression: Extract<Expression, { kind: "comparison" }>,
  scope: Scope,
): Compiled {
  const operands = expression.operands.map((operand) => c.expression(operand, scope).evaluate);
  const tests = expression.operators.map((operator: ComparisonOperator) => TESTS[operator]);
  return {
    type: BOOLEAN,
    evaluate: (row, run) => {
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
    },
  };
}
