/** Generates well-typed expressions. Only a `quotient` can fail at run time. */

import type { Literal } from "../graph.ts";
import type { BinaryOperator, Expression, FunctionName, Labels } from "../query.ts";
import { KEYS, type Key, LABELS, STRINGS, TYPES, valueFor } from "./data.ts";
import { type Choice, namesOf, type Scope, type Source, type Type } from "./source.ts";

const COMPARISONS = ["=", "=", "=", "<>", "<", "<=", ">", ">="] as const;
const NESTING_MAX = 2;

export const literal = (value: Literal): Expression => ({ kind: "literal", value });
export const variable = (name: string): Expression => ({ kind: "variable", name });
export const property = (name: string, key: string): Expression => ({
  kind: "property",
  variable: name,
  key,
});
export const call = (name: FunctionName, ...operands: Expression[]): Expression => ({
  kind: "call",
  name,
  operands,
});
export const binary = (
  left: Expression,
  operator: BinaryOperator,
  right: Expression,
): Expression => ({ kind: "binary", operator, left, right });

/** A choice that needs a variable of one of the types, and is excluded if there is none. */
export function using<T>(
  source: Source,
  scope: Scope,
  types: Type[],
  weight: number,
  make: (name: string) => T,
): Choice<T> {
  const names = namesOf(scope, ...types);
  return [names.length > 0 && weight, () => make(source.pick(names))];
}

export const ENTITIES: Type[] = ["node", "relationship"];

export function labelExpression(source: Source, names: readonly string[], depth = 2): Labels {
  const nested = () => labelExpression(source, names, depth - 1);
  return source.choose<Labels>(
    [16, () => ({ kind: "name", name: source.percent(2) ? "Absent" : source.pick(names) })],
    [names === LABELS && 1, () => ({ kind: "wildcard" })],
    [depth > 0 && 2, () => ({ kind: "not", operand: nested() })],
    [depth > 0 && 4, () => ({ kind: "|", left: nested(), right: nested() })],
    [depth > 0 && 1, () => ({ kind: "&", left: nested(), right: nested() })],
  );
}

/** A literal or parameter, usually from the domain of the property. */
export function constant(source: Source, key: Key): Expression {
  return source.choose<Expression>(
    [20, () => literal(valueFor(source, key))],
    [5, () => ({ kind: "parameter", name: key })],
    [2, () => literal(valueFor(source, "mix"))],
    [1, () => literal(null)],
  );
}

function subquery(source: Source, scope: Scope, name: "EXISTS" | "COUNT"): Expression {
  source.nesting += 1;
  const clauses = source.subqueries.clauses(source, scope);
  source.nesting -= 1;
  return { kind: "subquery", name, clauses };
}

/** Fails for the entities with one `id`, which is always an integer. */
export function quotient(source: Source, name: string): Expression {
  const divisor = binary(property(name, "id"), "+", literal(-BigInt(source.random.below(6))));
  return binary(literal(4n), "/", divisor);
}

export function numeric(source: Source, scope: Scope, depth = 1): Expression {
  const nested = () => numeric(source, scope, depth - 1);
  const lists: Type[] = ["nodes", "relationships", "nodeBag", "valueBag"];
  return source.choose(
    [1, () => literal(valueFor(source, "num"))],
    using(source, scope, ENTITIES, 8, (name) => property(name, source.pick(["num", "id"]))),
    using(source, scope, ENTITIES, source.divides ? 24 : 0, (name) => quotient(source, name)),
    using(source, scope, ["number"], 8, variable),
    using(source, scope, ["path", "pathOfKnownLength"], 8, (name) =>
      call("length", variable(name)),
    ),
    using(source, scope, lists, 6, (name) => call("size", variable(name))),
    [depth > 0 && 1, () => binary(nested(), "+", nested())],
    [depth > 0 && source.nesting < NESTING_MAX && 1, () => subquery(source, scope, "COUNT")],
  );
}

function caseExpression(source: Source, scope: Scope, depth: number): Expression {
  const operand = source.maybe(40, () => value(source, scope, depth));
  const branches = source.several(1, 2, () => ({
    when: operand ? literal(valueFor(source, "mix")) : predicate(source, scope, depth),
    result: value(source, scope, depth),
  }));
  const otherwise = source.maybe(60, () => value(source, scope, depth));
  return { kind: "case", operand, branches, otherwise };
}

/** An expression of type `value`. */
export function value(source: Source, scope: Scope, depth = 1): Expression {
  const nested = () => value(source, scope, depth - 1);
  return source.choose(
    [1, () => constant(source, "mix")],
    using(source, scope, ENTITIES, 14, (name) => property(name, source.pick(KEYS))),
    using(source, scope, ["value"], 12, variable),
    using(source, scope, ["relationship"], 1, (name) => call("type", variable(name))),
    [5, () => numeric(source, scope, depth)],
    [depth > 0 && 1, () => call("coalesce", nested(), nested())],
    [depth > 0 && 1, () => caseExpression(source, scope, depth - 1)],
    [depth > 0 && 1, () => predicate(source, scope, depth - 1)],
  );
}

/** A list of items of type `value`, or null. */
export function valueList(source: Source, scope: Scope, key: Key = "mix"): Expression {
  const list = (make: () => Expression): Expression => ({
    kind: "list",
    items: source.several(0, 4, make),
  });
  return source.choose<Expression>(
    [12, () => list(() => constant(source, key))],
    [4, () => list(() => value(source, scope, 0))],
    [3, () => ({ kind: "parameter", name: "list" })],
    [1, () => literal(null)],
    using(source, scope, ["valueBag"], 30, variable),
  );
}

/** Choices of a list of entities, with the type of its items. */
export function entityLists(source: Source, scope: Scope): Choice<[Expression, Type]>[] {
  type List = [Expression, Type];
  return [
    using<List>(source, scope, ["nodes", "nodeBag"], 4, (name) => [variable(name), "node"]),
    using<List>(source, scope, ["relationships"], 4, (name) => [variable(name), "relationship"]),
    using<List>(source, scope, ["path"], 2, (name) => [call("nodes", variable(name)), "node"]),
    using<List>(source, scope, ["path"], 2, (name) => [
      call("relationships", variable(name)),
      "relationship",
    ]),
  ];
}

/** A predicate on one property, in the forms that an index can serve. */
export function propertyPredicate(source: Source, scope: Scope, name: string): Expression {
  const key = source.pick(KEYS);
  const subject = property(name, key);
  const bound = (...operators: BinaryOperator[]) =>
    binary(subject, source.pick(operators), constant(source, key));
  const text = () =>
    source.choose(
      [4, () => literal(source.pick(STRINGS))],
      using(source, scope, ENTITIES, 1, (other) => property(other, source.pick(["str", "mix"]))),
    );
  const stringOperator = source.pick(["STARTS WITH", "STARTS WITH", "ENDS WITH", "CONTAINS"]);
  return source.choose<Expression>(
    [7, () => bound(...COMPARISONS)],
    [1, () => binary(constant(source, key), source.pick(COMPARISONS), subject)],
    [1, () => binary(bound(">", ">="), "AND", bound("<", "<="))],
    [3, () => binary(subject, source.pick(COMPARISONS), value(source, scope, 0))],
    [3, () => binary(subject, "IN", valueList(source, scope, key))],
    [2, () => binary(property(name, source.pick(["str", "mix"])), stringOperator, text())],
    [3, () => ({ kind: "isNull", operand: subject, negated: source.percent(65) })],
  );
}

/** Compares two entities, or their properties. */
function join(source: Source, scope: Scope, name: string): Expression {
  const others = namesOf(scope, ...ENTITIES).filter((other) => other !== name);
  const other = source.pick(others.length > 0 ? others : [name]);
  if (scope.get(other) === scope.get(name) && source.percent(30)) {
    return binary(variable(name), source.pick(["=", "<>"]), variable(other));
  }
  const key = source.pick(KEYS);
  const otherKey = source.percent(70) ? key : source.pick(KEYS);
  return binary(
    property(name, key),
    source.percent(60) ? "=" : source.pick(COMPARISONS),
    property(other, otherKey),
  );
}

function listPredicate(source: Source, scope: Scope, [list, type]: [Expression, Type]): Expression {
  const candidates = namesOf(scope, type);
  if (candidates.length > 0 && source.percent(30)) {
    return binary(variable(source.pick(candidates)), "IN", list);
  }
  const item = source.fresh("x");
  const where = propertyPredicate(source, new Map([...scope, [item, type]]), item);
  const name = source.pick(["all", "all", "any", "none"]);
  return { kind: "quantifier", name, variable: item, list, where };
}

export function predicate(source: Source, scope: Scope, depth = 2): Expression {
  const nested = () => predicate(source, scope, depth - 1);
  const operand = () => value(source, scope, Math.min(depth, 1));
  const over = (types: Type[], weight: number, make: (name: string) => Expression) =>
    using(source, scope, types, weight, make);
  const hasLabels = (name: string, names: readonly string[]): Expression => ({
    kind: "hasLabels",
    variable: name,
    labels: labelExpression(source, names),
  });
  return source.choose<Expression>(
    over(ENTITIES, 14, (name) => propertyPredicate(source, scope, name)),
    over(ENTITIES, namesOf(scope, ...ENTITIES).length > 1 ? 9 : 1, (name) =>
      join(source, scope, name),
    ),
    over(ENTITIES, source.divides ? 14 : 0, (name) =>
      binary(quotient(source, name), source.pick(COMPARISONS), operand()),
    ),
    over(["node"], 3, (name) => hasLabels(name, LABELS)),
    over(["relationship"], 1, (name) => hasLabels(name, TYPES)),
    over([...ENTITIES, "value", "number", "path"], 2, (name) => ({
      kind: "isNull",
      operand: variable(name),
      negated: source.percent(60),
    })),
    ...entityLists(source, scope).map(
      ([weight, make]): Choice<Expression> => [weight, () => listPredicate(source, scope, make())],
    ),
    [
      3,
      () =>
        binary(
          numeric(source, scope, Math.min(depth, 1)),
          source.pick(COMPARISONS),
          constant(source, "num"),
        ),
    ],
    [depth > 0 && 3, () => binary(operand(), source.pick(COMPARISONS), operand())],
    [depth > 0 && 1, () => binary(operand(), "IN", valueList(source, scope))],
    [
      depth > 0 && 11,
      () => binary(nested(), source.pick(["AND", "AND", "AND", "OR", "OR", "OR", "XOR"]), nested()),
    ],
    [depth > 0 && 4, () => ({ kind: "not", operand: nested() })],
    [depth > 0 && source.nesting < NESTING_MAX && 4, () => subquery(source, scope, "EXISTS")],
  );
}

/** The predicate of a WHERE, which is the only position that may also be a bare pattern. */
export function condition(source: Source, scope: Scope): Expression {
  if (namesOf(scope, "node").length === 0 || source.percent(93)) return predicate(source, scope);
  const operand: Expression = {
    kind: "patternPredicate",
    chain: source.subqueries.chain(source, scope),
  };
  return source.percent(50) ? operand : { kind: "not", operand };
}
