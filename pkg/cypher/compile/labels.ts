import { isList, type Value } from "../../values/index.js";
import { runtimeError } from "../errors.js";
import type { DynamicLabels, LabelExpression, LabelList } from "../parser/ast.js";
import type { Row, Running } from "../run/running.js";
import type { Compiler } from "./compiler.js";
import { wrongType } from "./failures.js";
import type { Scope } from "./scope.js";

/** Whether a thing's labels (or its one type) are what is asked for. */
export type LabelTest = (labels: readonly string[], row: Row, run: Running) => boolean;

export function labelTest(c: Compiler, expression: LabelExpression, scope: Scope): LabelTest {
  switch (expression.kind) {
    case "name":
      return (labels) => labels.includes(expression.name);
    case "dynamic": {
      const names = namesOf(c, expression, scope);
      const test = expression.how === "all" ? "every" : "some";
      return (labels, row, run) => names(row, run)[test]((name) => labels.includes(name));
    }
    case "any":
      return (labels) => labels.length > 0;
    case "not": {
      const test = labelTest(c, expression.operand, scope);
      return (labels, row, run) => !test(labels, row, run);
    }
    case "and": {
      const tests = expression.operands.map((one) => labelTest(c, one, scope));
      return (labels, row, run) => tests.every((test) => test(labels, row, run));
    }
    case "or": {
      const tests = expression.operands.map((one) => labelTest(c, one, scope));
      return (labels, row, run) => tests.some((test) => test(labels, row, run));
    }
  }
}

/** The labels that a clause gives or takes, for each row. */
export function givenLabels(
  c: Compiler,
  given: LabelList,
  scope: Scope,
): (row: Row, run: Running) => readonly string[] {
  const fixed = given.filter((one) => typeof one === "string");
  if (fixed.length === given.length) return () => fixed;
  const parts = given.map((one) =>
    typeof one === "string" ? () => [one] : namesOf(c, one, scope),
  );
  return (row, run) => parts.flatMap((names) => names(row, run));
}

function namesOf(c: Compiler, { value, at }: DynamicLabels, scope: Scope) {
  const { evaluate } = c.expression(value, scope);
  return (row: Row, run: Running): readonly string[] => {
    const found = evaluate(row, run);
    return (isList(found) ? found : [found]).map((name) => asName(name, at));
  };
}

function asName(value: Value, at: number): string {
  if (typeof value !== "string") throw wrongType("String or a list of them", value, at);
  if (value !== "") return value;
  const message = "The name of a label or type cannot be empty";
  throw runtimeError("ArgumentError", "InvalidArgumentValue", message, at);
}
