/** Evaluates expressions. No operator short-circuits, so every division that may fail is noticed. */

import type { Node, Path, Relationship, Value } from "../graph.ts";
import type {
  BinaryOperator,
  Case,
  Expression,
  FunctionName,
  Labels,
  Match,
  Quantifier,
} from "../query.ts";
import { type Context, lookUp, type Row } from "./context.ts";
import { add, and, compare, equals, not, or, type Truth } from "./values.ts";

export function hasLabels(entity: Node | Relationship, labels: Labels): boolean {
  const names = entity.kind === "node" ? entity.labels : [entity.type];
  switch (labels.kind) {
    case "name":
      return names.includes(labels.name);
    case "wildcard":
      return names.length > 0;
    case "not":
      return !hasLabels(entity, labels.operand);
    case "|":
      return hasLabels(entity, labels.left) || hasLabels(entity, labels.right);
    case "&":
    case ":":
      return hasLabels(entity, labels.left) && hasLabels(entity, labels.right);
  }
}

type Operator = (left: Value, right: Value, context: Context) => Value;

const bySign =
  (test: (sign: number) => boolean): Operator =>
  (left, right) => {
    const sign = compare(left, right);
    return sign === null ? null : test(sign);
  };

const onStrings =
  (test: (left: string, right: string) => boolean): Operator =>
  (left, right) =>
    typeof left === "string" && typeof right === "string" ? test(left, right) : null;

const OPERATORS: Record<BinaryOperator, Operator> = {
  "=": equals,
  "<>": (left, right) => not(equals(left, right)),
  "<": bySign((sign) => sign < 0),
  "<=": bySign((sign) => sign <= 0),
  ">": bySign((sign) => sign > 0),
  ">=": bySign((sign) => sign >= 0),
  "STARTS WITH": onStrings((left, right) => left.startsWith(right)),
  "ENDS WITH": onStrings((left, right) => left.endsWith(right)),
  CONTAINS: onStrings((left, right) => left.includes(right)),
  AND: (left, right) => and([left as Truth, right as Truth]),
  OR: (left, right) => or([left as Truth, right as Truth]),
  XOR: (left, right) => not(equals(left, right)),
  IN: (left, right) =>
    right === null ? null : or((right as Value[]).map((item) => equals(left, item))),
  "+": add,
  "/": (left, right, context) => {
    if (left === null || right === null) return null;
    if (right !== 0n) return (left as bigint) / (right as bigint);
    context.hasDividedByZero = true;
    return context.substitute;
  },
};

function call(name: FunctionName, operands: readonly Value[]): Value {
  if (name === "coalesce") return operands.find((value) => value !== null) ?? null;
  const [value] = operands;
  if (value === null) return null;
  switch (name) {
    case "size":
      return BigInt((value as Value[]).length);
    case "length":
      return BigInt((value as Path).relationships.length);
    case "type":
      return (value as Relationship).type;
    case "nodes":
    case "relationships":
      return (value as Path)[name];
  }
}

function evaluateCase(tree: Case, row: Row, context: Context): Value {
  const expected = tree.operand ? evaluate(tree.operand, row, context) : true;
  const branch = tree.branches.find(({ when }) => equals(evaluate(when, row, context), expected));
  const result = branch?.result ?? tree.otherwise;
  return result ? evaluate(result, row, context) : null;
}

function evaluateQuantifier(tree: Quantifier, row: Row, context: Context): Truth {
  const list = evaluate(tree.list, row, context) as Value[] | null;
  if (list === null) return null;
  const truths = list.map(
    (item) => evaluate(tree.where, { ...row, [tree.variable]: item }, context) as Truth,
  );
  if (tree.name === "all") return and(truths);
  return tree.name === "any" ? or(truths) : not(or(truths));
}

export function evaluate(tree: Expression, row: Row, context: Context): Value {
  const valueIn = (operand: Expression) => evaluate(operand, row, context);
  const entity = (variable: string) => lookUp(row, variable) as Node | Relationship | null;
  switch (tree.kind) {
    case "literal":
      return tree.value;
    case "parameter":
      return lookUp(context.parameters, tree.name);
    case "variable":
      return lookUp(row, tree.name);
    case "property":
      return entity(tree.variable)?.properties[tree.key] ?? null;
    case "hasLabels": {
      const subject = entity(tree.variable);
      return subject === null ? null : hasLabels(subject, tree.labels);
    }
    case "list":
      return tree.items.map(valueIn);
    case "not":
      return not(valueIn(tree.operand) as Truth);
    case "isNull":
      return (valueIn(tree.operand) === null) !== tree.negated;
    case "binary":
      return OPERATORS[tree.operator](valueIn(tree.left), valueIn(tree.right), context);
    case "call":
      return call(tree.name, tree.operands.map(valueIn));
    case "case":
      return evaluateCase(tree, row, context);
    case "quantifier":
      return evaluateQuantifier(tree, row, context);
    case "subquery": {
      const count = context.runClauses(tree.clauses, [row], context).length;
      return tree.name === "EXISTS" ? count > 0 : BigInt(count);
    }
    case "patternPredicate": {
      const match: Match = { kind: "match", optional: false, patterns: [{ chain: tree.chain }] };
      return context.runClauses([match], [row], context).length > 0;
    }
  }
}

/** Whether a row passes an optional WHERE. */
export const passes = (where: Expression | undefined, row: Row, context: Context): boolean =>
  where === undefined || evaluate(where, row, context) === true;
