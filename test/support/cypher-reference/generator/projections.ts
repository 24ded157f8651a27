/** Generates the bodies of WITH and RETURN. */

import type { Aggregate, Expression, Item, Paging, Projection } from "../query.ts";
import { KEYS } from "./data.ts";
import { call, ENTITIES, numeric, property, using, value, variable } from "./expressions.ts";
import type { Generated } from "./match.ts";
import { isDetermined, namesOf, type Scope, type Source, type Type } from "./source.ts";

type Typed = readonly [value: Expression | Aggregate, type: Type];

const isBag = (type: Type) => type === "nodeBag" || type === "valueBag";

function aggregate(source: Source, scope: Scope, isFinal: boolean): Typed {
  const of = (name: Aggregate["name"], operand: Expression): Aggregate => ({
    kind: "aggregate",
    name,
    operand,
    distinct: source.percent(30),
  });
  return source.choose<Typed>(
    [6, () => [{ kind: "aggregate", name: "count", distinct: false }, "number"]],
    [2, () => [of("count", value(source, scope)), "number"]],
    using(source, scope, [...ENTITIES, "path"], 4, (name) => [
      of("count", variable(name)),
      "number",
    ]),
    [2, () => [of("sum", numeric(source, scope)), "number"]],
    // An average is rounded, so no later clause may compare it.
    [isFinal && 1, () => [of("avg", numeric(source, scope)), "number"]],
    [4, () => [of(source.pick(["min", "max"]), value(source, scope)), "value"]],
    [2, () => [of("collect", value(source, scope)), "valueBag"]],
    using(source, scope, ["node"], 2, (name) => [of("collect", variable(name)), "nodeBag"]),
  );
}

/** An item without aggregation. `allowsBags` is false where rows are compared with each other. */
export function plainItem(source: Source, scope: Scope, allowsBags: boolean): Typed {
  const types = [...scope.values()].filter(
    (type) => isDetermined(type) || (allowsBags && isBag(type)),
  );
  const passOn = (name: string): Typed => [variable(name), scope.get(name)!];
  return source.choose<Typed>(
    using(source, scope, types, 8, passOn),
    using(source, scope, ["node"], 3, passOn),
    using(source, scope, ["pathOfKnownLength"], 6, (name) => [
      call("length", variable(name)),
      "number",
    ]),
    [5, () => [value(source, scope), "value"]],
    [1, () => [numeric(source, scope), "number"]],
  );
}

/** The keys are never entities, whose order is not specified. */
export function paging(source: Source, scope: Scope, isFinal: boolean): Paging {
  const key = () =>
    source.choose(
      using(source, scope, ["value", "number"], 6, variable),
      using(source, scope, ENTITIES, 6, (name) => property(name, source.pick(KEYS))),
      [1, () => value(source, scope)],
    );
  const keys = source.percent(85) ? source.several(1, 2, key) : [];
  const limit = source.maybe(keys.length === 0 ? 100 : 65, () =>
    source.pick([0, 1, 1, 2, 2, 3, 3, 5, 8]),
  );
  const skip = source.maybe(25, () => source.pick([0, 1, 1, 2, 3]));
  if (!isFinal && keys.length > 0 && source.percent(70)) {
    // Fewer ties, so that the reference can decide which rows the next clause receives.
    keys.push(...namesOf(scope, ...ENTITIES).map((name) => property(name, "id")));
    keys.push(...namesOf(scope, "value", "number").map(variable));
  }
  // Neo4j warns about or refuses a constant key.
  const orderBy = keys
    .filter(({ kind }) => kind !== "literal" && kind !== "parameter")
    .map((key) => ({ key, descending: source.percent(40) }));
  return { orderBy, skip, limit: limit ?? (orderBy.length === 0 ? 3 : undefined) };
}

export function projection(source: Source, scope: Scope, isFinal: boolean): Generated<Projection> {
  const aggregates = source.percent(30)
    ? source.several(1, 2, () => aggregate(source, scope, isFinal))
    : [];
  const isGrouped = aggregates.length > 0;
  const star = !isFinal && !isGrouped && scope.size > 0 && source.percent(30);
  const distinct =
    source.percent(isGrouped ? 3 : 25) &&
    (!star || [...scope.values()].every(isDetermined)) &&
    !aggregates.some(([, type]) => isBag(type));
  const isPaged = source.percent(isFinal ? 45 : 30);
  const plain = source.several(isGrouped || star ? 0 : 1, isGrouped || star ? 2 : 4, () =>
    plainItem(source, scope, !isGrouped && !distinct),
  );

  const after = new Map(star ? scope : []);
  const items = [...plain, ...aggregates].map(([value, type]): Item => {
    const unused = [...scope.keys()].filter((name) => !after.has(name));
    const ownName = value.kind === "variable" && !after.has(value.name) ? value.name : undefined;
    const alias = source.choose(
      [ownName !== undefined && 40, () => ownName!],
      [10, () => source.fresh("v")],
      // Shadowing catches a predicate that is moved across the projection by name.
      [!isPaged && !isFinal && unused.length > 0 && 2, () => source.pick(unused)],
    );
    after.set(alias, type);
    return { alias, value, unordered: isBag(type) };
  });
  const sortScope = isGrouped || distinct ? after : new Map([...scope, ...after]);
  const page = isPaged ? paging(source, sortScope, isFinal) : { orderBy: [] };
  return [{ distinct, star, items, ...page }, after];
}
