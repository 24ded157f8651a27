import { isList, isMap, storedText, type Value } from "../../values/index.js";
import type { Expression, LabelExpression } from "../parser/ast.js";

/** An expression in short, for plans: what is long is left out. */
export function describeExpression(expression: Expression): string {
  switch (expression.kind) {
    case "literal":
      return describeValue(expression.value);
    case "parameter":
      return `$${expression.name}`;
    case "variable":
      return expression.name.trim();
    case "property":
      return `${describeExpression(expression.target)}.${expression.key}`;
    case "index":
      return `${describeExpression(expression.target)}[${describeExpression(expression.index)}]`;
    case "unary": {
      const gap = expression.operator === "NOT" ? " " : "";
      return `${expression.operator}${gap}${describeExpression(expression.operand)}`;
    }
    case "binary":
      return `${describeExpression(expression.left)} ${expression.operator} ${describeExpression(expression.right)}`;
    case "comparison":
      return expression.operands
        .map((one, at) => `${describeExpression(one)} ${expression.operators[at] ?? ""}`)
        .join(" ")
        .trim();
    case "is-null":
      return `${describeExpression(expression.operand)} IS ${expression.negated ? "NOT " : ""}NULL`;
    case "has-labels":
      return `${describeExpression(expression.target)}:${describeLabels(expression.labels)}`;
    case "call": {
      const values = expression.star
        ? "*"
        : expression.arguments.map(describeExpression).join(", ");
      return `${expression.name}(${expression.distinct ? "DISTINCT " : ""}${values})`;
    }
    case "list":
      return `[${expression.items.map(describeExpression).join(", ")}]`;
    case "subquery":
      return `${expression.form.toUpperCase()} { … }`;
    case "pattern":
      return "a pattern";
    default:
      return `${expression.kind.replace("-", " ")} …`;
  }
}

const VALUE_TEXT_MAX = 40;

function describeValue(value: Value): string {
  if (value === null) return "null";
  const text = typeof value === "string" ? `'${value}'` : plainText(value);
  return text.length > VALUE_TEXT_MAX ? `${text.slice(0, VALUE_TEXT_MAX)}…` : text;
}

function plainText(value: Value): string {
  return isList(value) || isMap(value) ? storedText(value) : String(value);
}

export function describeLabels(labels: LabelExpression): string {
  switch (labels.kind) {
    case "name":
      return labels.name;
    case "dynamic":
      return `$${labels.how === "any" ? "any" : ""}(${describeExpression(labels.value)})`;
    case "any":
      return "%";
    case "not":
      return `!${describeLabels(labels.operand)}`;
    default:
      return `(${labels.operands.map(describeLabels).join(labels.kind === "and" ? "&" : "|")})`;
  }
}
