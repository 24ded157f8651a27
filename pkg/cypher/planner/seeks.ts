import type { EntityKind } from "../../storage/keyed-graph.js";
import { NULL } from "../types.js";
import type { Expr, Seek, Variable } from "./plan.js";
import { isVolatile, variablesIn } from "./traversal.js";

/** The ways in which one predicate can narrow down a variable. */
export interface Sargable {
  /** Each of these holds if the predicate does. */
  readonly all: readonly Seek[];
  /** One of these holds: the parts of an OR. */
  readonly either: readonly Seek[];
}

const NOTHING: Sargable = { all: [], either: [] };
const NULL_VALUE: Expr = { kind: "literal", value: null, type: NULL, at: 0 };
const SIDES: Readonly<Partial<Record<string, "above" | "below">>> = {
  "<": "below",
  "<=": "below",
  ">": "above",
  ">=": "above",
};
const OTHER_SIDE = { above: "below", below: "above" } as const;

/** No index answers a volatile predicate: the seek and the test would see different values. */
export function seeksOf(predicate: Expr): Sargable {
  if (isVolatile(predicate)) return NOTHING;
  const isOr = predicate.kind === "binary" && predicate.operator === "OR";
  return isOr
    ? { all: [], either: alternatives(predicate) }
    : { all: [...equalities(predicate), ...bounds(predicate)], either: [] };
}

function equalities(predicate: Expr): Seek[] {
  if (predicate.kind !== "binary") return [];
  const { operator, left, right } = predicate;
  if (operator === "IN") return seek(left, right, "one-of");
  return operator === "=" ? [...seek(left, right, "equal"), ...seek(right, left, "equal")] : [];
}

function bounds(predicate: Expr): Seek[] {
  const found: Seek[] = [];
  if (predicate.kind === "is-null" && predicate.negated)
    found.push(...seek(predicate.operand, NULL_VALUE, "any"));
  const { operators, operands } =
    predicate.kind === "binary"
      ? { operators: [predicate.operator], operands: [predicate.left, predicate.right] }
      : predicate.kind === "comparison"
        ? predicate
        : { operators: [], operands: [] };
  for (const [at, operator] of operators.entries()) {
    const [left, right] = [operands[at] as Expr, operands[at + 1] as Expr];
    const side = SIDES[operator];
    if (operator === "STARTS WITH") found.push(...seek(left, right, "prefix"));
    if (side !== undefined)
      found.push(...seek(left, right, side), ...seek(right, left, OTHER_SIDE[side]));
  }
  return found.filter(({ by }) => by === "property");
}

function alternatives(predicate: Expr): Seek[] {
  if (predicate.kind !== "binary" || predicate.operator !== "OR")
    return equalities(predicate)
      .filter(({ by }) => by === "property")
      .slice(0, 1);
  const sides = [alternatives(predicate.left), alternatives(predicate.right)];
  const seeks = sides.flat();
  const isOfOne = seeks.every(({ target }) => target === seeks[0]?.target);
  return isOfOne && sides.every((side) => side.length > 0) ? seeks : [];
}

function seek(tested: Expr, value: Expr, how: Seek["how"]): Seek[] {
  const isId = tested.kind === "call" && (tested.name === "id" || tested.name === "elementId");
  const target = isId ? tested.arguments[0] : tested.kind === "property" ? tested.target : tested;
  if (!isEntity(target) || variablesIn(value).has(target.slot)) return [];
  if (tested.kind === "property") return [{ target, by: "property", key: tested.key, how, value }];
  return [
    { target, by: isId ? (tested.name as "id" | "elementId") : "entity", key: "", how, value },
  ];
}

/** Whether the expression is a variable that holds the key of one node or relationship. */
export function isEntity(
  expression: Expr | undefined,
): expression is Variable & { readonly holds: EntityKind } {
  return (
    expression?.kind === "variable" && (expression.holds === "node" || expression.holds === "edge")
  );
}

/** The labels of which the predicate requires the variable to have at least one. */
export function requiredLabels(predicate: Expr, variable: Variable): readonly string[] | undefined {
  if (predicate.kind === "binary" && predicate.operator === "OR") {
    const [left, right] = [
      requiredLabels(predicate.left, variable),
      requiredLabels(predicate.right, variable),
    ];
    return left && right && [...new Set([...left, ...right])];
  }
  if (predicate.kind !== "has-labels" || predicate.target !== variable) return undefined;
  const { labels } = predicate;
  const names = (labels.kind === "or" ? labels.operands : [labels]).map((one) =>
    one.kind === "name" ? one.name : undefined,
  );
  return names.includes(undefined) ? undefined : [...new Set(names as string[])];
}
