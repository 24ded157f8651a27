import { missingParameter } from "../../failures.ts";
import type { Expr, ExprOf, Variable } from "../../planner/plan.ts";
import type { Compiler, Evaluate } from "../compiler.ts";
import { drainNow } from "../cursor.ts";
import { ListBuilder } from "../memory.ts";
import type { ExecutionState } from "../state.ts";
import { compileCall } from "./calls.ts";
import { compileCollection } from "./collections.ts";
import { compileLenient, compileRecheck } from "./deferred-errors.ts";
import {
  compileDegree,
  compileDisjoint,
  compileHasLabels,
  compileHasProperties,
  compilePath,
  compileProperty,
  compileVariable,
} from "./entities.ts";
import { compileComprehension, compileQuantifier, compileReduce } from "./loops.ts";
import { compileBinary, compileChain, compileNegate, compileNot } from "./operators.ts";
import { isOfType } from "./type-test.ts";

export function compileExpression(expression: Expr, c: Compiler): Evaluate {
  switch (expression.kind) {
    case "literal": {
      const { value } = expression;
      return () => value;
    }
    case "parameter":
      return compileParameter(expression, c);
    case "variable":
      return compileVariable(expression);
    case "property":
      return compileProperty(expression, c);
    case "not":
      return compileNot(expression, c);
    case "negate":
      return compileNegate(expression, c);
    case "lenient":
      return compileLenient(expression, c);
    case "recheck":
      return compileRecheck(expression, c);
    case "binary":
      return compileBinary(expression, c);
    case "comparison":
      return compileChain(expression, c);
    case "has-labels":
      return compileHasLabels(expression, c);
    case "has-properties":
      return compileHasProperties(expression, c);
    case "disjoint":
      return compileDisjoint(expression);
    case "path":
      return compilePath(expression);
    case "degree":
      return compileDegree(expression, c);
    case "call":
      return compileCall(expression, c);
    case "case":
      return compileCase(expression, c);
    case "list-comprehension":
      return compileComprehension(expression, c);
    case "quantifier":
      return compileQuantifier(expression, c);
    case "reduce":
      return compileReduce(expression, c);
    case "subquery":
      return compileSubquery(expression, c);
    case "is-null":
    case "is-typed":
    case "is-normalized":
      return compileIs(expression, c);
    default:
      return compileCollection(expression, c);
  }
}

function compileParameter({ name, at }: ExprOf<"parameter">, c: Compiler): Evaluate {
  const lookUp = c.local((run) => {
    const value = run.context.parameters.get(name);
    if (value === undefined) throw missingParameter(name, at);
    return value;
  });
  return (_row, run) => lookUp(run);
}

function compileIs(
  expression: ExprOf<"is-null" | "is-typed" | "is-normalized">,
  c: Compiler,
): Evaluate {
  const { negated } = expression;
  if (expression.kind === "is-null") {
    const stored = c.stored(expression.operand);
    return (row, run) => (stored(row, run) === null) !== negated;
  }
  const evaluate = c.expression(expression.operand);
  if (expression.kind === "is-typed")
    return (row, run) => isOfType(evaluate(row, run), expression.wanted) !== negated;
  return (row, run) => {
    const value = evaluate(row, run);
    return typeof value === "string"
      ? (value.normalize(expression.form) === value) !== negated
      : null;
  };
}

function compileCase(expression: ExprOf<"case">, c: Compiler): Evaluate {
  const setSubject = expression.subject && c.assign([expression.subject]);
  const branches = expression.branches.map(({ when, result }) => ({
    when: c.expression(when),
    result: c.expression(result),
  }));
  const otherwise = expression.otherwise && c.expression(expression.otherwise);
  return (row, run) => {
    setSubject?.(row, run);
    for (const { when, result } of branches) if (when(row, run) === true) return result(row, run);
    return otherwise === undefined ? null : otherwise(row, run);
  };
}

function compileSubquery({ form, pipeline }: ExprOf<"subquery">, c: Compiler): Evaluate {
  const cursorOf = c.local(c.pipeline(pipeline));
  const forEach = (run: ExecutionState, onRow: () => unknown): void => {
    const cursor = cursorOf(run);
    cursor.open();
    drainNow(cursor, run, onRow);
  };
  if (form === "exists" || form === "count") {
    return (_row, run) => {
      let count = 0;
      forEach(run, () => ++count > 0 && form === "count");
      return form === "count" ? count : count > 0;
    };
  }
  const output = c.expression(pipeline.outputs[0] as Variable);
  return (row, run) => {
    const values = new ListBuilder(run.memory);
    forEach(run, () => {
      values.add(output(row, run));
      return form === "collect";
    });
    return form === "collect" ? values.finish() : (values.finish()[0] ?? null);
  };
}
