import type { EntityKind } from "../../../storage/keyed-graph.ts";
import { groupingKey } from "../../../storage/values/index.ts";
import { NULL } from "../types.ts";
import type { Expr, Seek, Variable } from "./plan.ts";
import { conjuncts, disjuncts, isVolatile, variablesIn } from "./traversal.ts";

/** The ways in which one predicate can narrow down a variable. */
export interface Sargable {
  /** Each of these holds if the predicate does. */
  readonly all: readonly Seek[];
  /** One of these holds: the parts of an OR. */
  readonly either: readonly Seek[];
  /** Each of these holds in every part of an OR. */
  readonly common: readonly Seek[];
}

const NOTHING: Sargable = { all: [], either: [], common: [] };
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
    ? { all: [], either: alternatives(predicate), common: commonSeeks(predicate) }
    : { ...NOTHING, all: [...equalities(predicate), ...bounds(predicate)] };
}

export function isSargable(predicate: Expr): boolean {
  const { all, either } = seeksOf(predicate);
  return all.length + either.length > 0;
}

/** These bounds are not strict, so `n.k > v OR (n.k = v AND …)` lies in the range above `v`. */
function commonSeeks(predicate: Expr): Seek[] {
  const parts = disjuncts(predicate).map((part) =>
    conjuncts(part).flatMap((one) => {
      const { all, common } = seeksOf(one);
      return [...all, ...common].map(({ isStrict: _, ...seek }) => seek);
    }),
  );
  const implies = (one: Seek, other: Seek): boolean =>
    isSame({ ...one, how: other.how }, other) &&
    (one.how === other.how || (one.how === "equal" && other.how in OTHER_SIDE));
  // A seek that holds in all parts is in the first, or the first has an equality that implies it.
  const candidates = (parts[0] ?? []).flatMap((seek): Seek[] =>
    seek.how === "equal" && seek.by === "property"
      ? [seek, { ...seek, how: "above" }, { ...seek, how: "below" }]
      : [seek],
  );
  return candidates.filter((seek) => parts.every((part) => part.some((one) => implies(one, seek))));
}

const ALTERNATIVES_MAX = 16;

/** Lists of seeks, such that all seeks of some list hold if the predicates do. */
export function seekAlternatives(
  predicates: readonly Expr[],
  isWanted: (seek: Seek) => boolean,
): Seek[][] {
  let lists: Seek[][] = [[]];
  for (const predicate of predicates) {
    const parts = disjuncts(predicate);
    const own =
      parts.length === 1
        ? [seeksOf(predicate).all.filter(isWanted)]
        : parts.flatMap((part) => seekAlternatives(conjuncts(part), isWanted));
    if (lists.length * own.length <= ALTERNATIVES_MAX && own.every(({ length }) => length > 0))
      lists = lists.flatMap((list) => own.map((added) => [...list, ...added]));
  }
  return lists;
}

/** Whether two parts of a plan differ only in their positions in the query. */
function isSame(one: unknown, other: unknown): boolean {
  if (one === other) return true;
  if (typeof one !== "object" || typeof other !== "object" || !one || !other) return false;
  const [left, right] = [one as Expr, other as Expr];
  if (left.kind === "literal" && right.kind === "literal")
    return groupingKey(left.value) === groupingKey(right.value);
  const keys = Object.keys(one);
  return (
    keys.length === Object.keys(other).length &&
    keys.every((key) => key === "at" || isSame(Reflect.get(one, key), Reflect.get(other, key)))
  );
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
    if (side === undefined) continue;
    for (const one of [...seek(left, right, side), ...seek(right, left, OTHER_SIDE[side])])
      found.push({ ...one, isStrict: operator === "<" || operator === ">" });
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
