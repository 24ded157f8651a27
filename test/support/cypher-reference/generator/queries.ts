/** Generates read queries. */

import type { Clause, Expression, Query, SingleQuery } from "../query.ts";
import { comparedHopsQuery, countQuery, cycleQuery } from "./batch-shapes.ts";
import { condition, entityLists, valueList } from "./expressions.ts";
import { type Generated, matchClause } from "./match.ts";
import {
  indexQuery,
  joinQuery,
  lengthBoundQuery,
  membershipQuery,
  pushdownQuery,
  reachabilityQuery,
  shortestTiesQuery,
} from "./optimizer-shapes.ts";
import {
  compositePageQuery,
  compositeQuery,
  correlatedQuery,
  disjunctionQuery,
  fallibleJoinQuery,
  pageQuery,
} from "./planner-shapes.ts";
import { paging, plainItem, projection } from "./projections.ts";
import type { Scope, Source, Type } from "./source.ts";

function unwind(source: Source, scope: Scope): Generated {
  const [list, type] = source.choose<[Expression, Type]>(
    [3, () => [valueList(source, scope), "value"]],
    ...entityLists(source, scope),
  );
  const variable = source.fresh("u");
  return [{ kind: "unwind", list, variable }, new Map([...scope, [variable, type]])];
}

function withClause(source: Source, scope: Scope): Generated {
  const [body, after] = projection(source, scope, false);
  const where = source.maybe(35, () => condition(source, after));
  return [{ kind: "with", projection: body, where }, after];
}

/** From 1 to `max` reading clauses. */
export function readingClauses(source: Source, max: number): Generated<Clause[]> {
  let scope: Scope = new Map();
  let previous: Clause | undefined;
  const clauses = source.several(1, max, (at) => {
    // After WITH, ORDER BY would be parsed as a part of that clause.
    const canPage = previous?.kind === "match" || previous?.kind === "unwind";
    [previous, scope] = source.choose<Generated>(
      [at === 0 ? 30 : 5, () => matchClause(source, scope)],
      [at === 0 ? 1 : 4, () => matchClause(source, scope, true)],
      [2, () => unwind(source, scope)],
      [at > 0 && 8, () => withClause(source, scope)],
      [
        canPage && source.has("standalonePaging") && 3,
        () => [{ kind: "paging", paging: paging(source, scope, false) }, scope],
      ],
    );
    return previous;
  });
  return [clauses, scope];
}

export function singleQuery(source: Source, clausesMax: number): SingleQuery {
  const [clauses, scope] = readingClauses(source, clausesMax);
  return { clauses, result: projection(source, scope, true)[0] };
}

function union(source: Source): Query {
  const columns = source.several(1, 2, (at) => `c${at}`);
  const branches = source.several(2, 3, () => {
    const [clauses, scope] = readingClauses(source, 2);
    const items = columns.map((alias) => ({ alias, value: plainItem(source, scope, false)[0] }));
    return { clauses, result: { distinct: source.percent(15), star: false, items, orderBy: [] } };
  });
  return { branches, unionAll: source.percent(40) };
}

export const queryOf = (only: SingleQuery): Query => ({ branches: [only], unionAll: false });

export function readQuery(source: Source): Query {
  if (source.has("errors") && source.percent(3))
    return { ...queryOf(fallibleJoinQuery(source)), isGuarded: true };
  source.divides = source.has("errors") && source.percent(25);
  return source.choose(
    [8, () => queryOf(singleQuery(source, 2))],
    [8, () => queryOf(singleQuery(source, 5))],
    [3, () => queryOf(indexQuery(source))],
    [2, () => queryOf(joinQuery(source))],
    [2, () => queryOf(reachabilityQuery(source))],
    [3, () => queryOf(pushdownQuery(source))],
    [2, () => queryOf(disjunctionQuery(source))],
    [1, () => queryOf(compositeQuery(source))],
    [3, () => queryOf(pageQuery(source))],
    [2, () => queryOf(correlatedQuery(source))],
    [2, () => queryOf(cycleQuery(source))],
    [2, () => queryOf(countQuery(source))],
    [3, () => queryOf(comparedHopsQuery(source))],
    [1, () => queryOf(shortestTiesQuery(source))],
    [3, () => queryOf(compositePageQuery(source))],
    [3, () => queryOf(lengthBoundQuery(source))],
    [1, () => queryOf(membershipQuery(source))],
    [1, () => union(source)],
  );
}
