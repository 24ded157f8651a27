import {
  isList,
  isMap,
  scalarToString,
  storedText,
  type Value,
} from "../../../storage/values/index.ts";
import {
  type Adjacency,
  type Connection,
  type Expr,
  type Labels,
  REVERSED,
  type Relationship,
  type Repetition,
  type Variable,
} from "./plan.ts";

const VALUE_TEXT_MAX = 40;

export const nameOf = ({ name, slot }: Variable): string => name.trim() || `anon_${slot}`;

/** An expression as a plan shows it. Long parts are left out. */
export function describe(expression: Expr): string {
  switch (expression.kind) {
    case "literal":
      return describeValue(expression.value);
    case "parameter":
      return `$${expression.name}`;
    case "variable":
      return nameOf(expression);
    case "property":
      return `${describe(expression.target)}.${expression.key}`;
    case "index":
      return `${describe(expression.target)}[${describe(expression.index)}]`;
    case "not":
      return `NOT ${operand(expression.operand)}`;
    case "lenient":
      return operand(expression.operand);
    case "negate":
      return `-${operand(expression.operand)}`;
    case "binary":
      return `${operand(expression.left)} ${expression.operator} ${operand(expression.right)}`;
    case "comparison":
      return expression.operands
        .map((one, at) => `${describe(one)} ${expression.operators[at] ?? ""}`)
        .join(" ")
        .trim();
    case "is-null":
      return `${describe(expression.operand)} IS ${expression.negated ? "NOT " : ""}NULL`;
    case "has-labels":
      return `${describe(expression.target)}:${describeLabels(expression.labels)}`;
    case "disjoint":
      return `NOT ${nameOf(expression.left)} = ${nameOf(expression.right)}`;
    case "call":
      return `${expression.name}(${expression.arguments.map(describe).join(", ")})`;
    case "list":
      return `[${expression.items.map(describe).join(", ")}]`;
    case "subquery":
      return `${expression.form.toUpperCase()} { … }`;
    case "degree":
      return `getDegree((${nameOf(expression.node)})${describeArrow(expression, "")}())`;
    default:
      return `${expression.kind.replace("-", " ")} …`;
  }
}

/** Brackets an operand whose operator could be mistaken for the outer one. */
export function operand(expression: Expr): string {
  const isLogical =
    expression.kind === "binary" && ["AND", "OR", "XOR"].includes(expression.operator);
  return isLogical ? `(${describe(expression)})` : describe(expression);
}

function describeValue(value: Value): string {
  if (value === null) return "null";
  const text =
    typeof value === "string"
      ? `'${value}'`
      : isList(value) || isMap(value)
        ? storedText(value)
        : (scalarToString(value) ?? String(value));
  return text.length > VALUE_TEXT_MAX ? `${text.slice(0, VALUE_TEXT_MAX)}…` : text;
}

export function describeLabels(labels: Labels): string {
  switch (labels.kind) {
    case "name":
      return labels.name;
    case "dynamic":
      return `$${labels.how === "any" ? "any" : ""}(${describe(labels.value)})`;
    case "any":
      return "%";
    case "not":
      return `!${describeLabels(labels.operand)}`;
    default:
      return `(${labels.operands.map(describeLabels).join(labels.kind === "and" ? "&" : "|")})`;
  }
}

function describeArrow({ direction, types }: Adjacency, name: string, length = ""): string {
  const inside = `[${name}${types === undefined ? "" : `:${types.join("|")}`}${length}]`;
  return `${direction === "in" ? "<" : ""}-${inside}-${direction === "out" ? ">" : ""}`;
}

/** A connection from left to right, or from right to left if it is traversed that way. */
export function describeConnection(connection: Connection, isForward = true): string {
  const [near, far] = isForward
    ? [connection.from, connection.to]
    : [connection.to, connection.from];
  const inner = (part: Relationship | Repetition): string => {
    const max = Number.isFinite(part.range?.max) ? part.range?.max : "";
    if (part.kind === "repetition") return ` (…){${part.range.min}, ${max}} `;
    const direction = isForward ? part.direction : REVERSED[part.direction];
    return describeArrow(
      { direction, types: part.types },
      part.edge.name,
      part.range && `*${part.range.min}..${max}`,
    );
  };
  const parts =
    connection.kind === "selection" ? connection.segments.map(({ part }) => part) : [connection];
  return `(${nameOf(near)})${(isForward ? parts : parts.toReversed()).map(inner).join("()")}(${nameOf(far)})`;
}
