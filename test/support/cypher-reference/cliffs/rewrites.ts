/** Rewrites of a query tree that keep its result, and that should therefore keep its cost. */

import { binary, property, variable } from "../generator/expressions.ts";
import type { Source } from "../generator/source.ts";
import { printLiteral } from "../print.ts";
import type { Chain, Clause, Element, Expression, Link, Match, Pattern } from "../query.ts";

/** The clauses that replace a MATCH; undefined if the rewrite does not apply to it. */
type Rewrite = (match: Match, source: Source) => Clause[] | undefined;

const REVERSED = { out: "in", in: "out", both: "both" } as const;

function conjuncts(predicate: Expression | undefined): Expression[] {
  if (predicate?.kind !== "binary" || predicate.operator !== "AND")
    return predicate ? [predicate] : [];
  return [...conjuncts(predicate.left), ...conjuncts(predicate.right)];
}

export const allOf = (predicates: readonly Expression[]): Expression | undefined =>
  predicates.length === 0 ? undefined : predicates.reduce((all, one) => binary(all, "AND", one));

/** A selector or a shortest path function applies between the pattern and its WHERE. */
const isPlain = ({ selector, shortestFunction, parenthesized }: Pattern) =>
  !selector && !shortestFunction && !parenthesized;

const nodesOf = ({ first, steps }: Chain) => [first, ...steps.map(({ node }) => node)];

/** Whether an expression can be evaluated before any clause. */
const isConstant = (tree: Expression): boolean =>
  tree.kind === "list"
    ? tree.items.every(isConstant)
    : ["literal", "parameter"].includes(tree.kind);

/** Replaces the nodes and single relationships of the plain patterns. */
function mapElements(match: Match, map: <E extends Element>(element: E) => E): Pattern[] {
  const link = (own: Link): Link =>
    own.kind === "single" ? { ...own, relationship: map(own.relationship) } : own;
  return match.patterns.map((pattern) => {
    if (!isPlain(pattern)) return pattern;
    const first = map(pattern.chain.first);
    const steps = pattern.chain.steps.map((step) => ({
      link: link(step.link),
      node: map(step.node),
    }));
    return { ...pattern, chain: { first, steps } };
  });
}

function reversed(pattern: Pattern): Pattern {
  const nodes = nodesOf(pattern.chain);
  const steps = pattern.chain.steps.flatMap(({ link }, at) => {
    // The variable of a repetition is a list, whose order would change.
    if (link.kind === "group" || (link.kind !== "single" && link.relationship.variable)) return [];
    const relationship = { ...link.relationship, direction: REVERSED[link.relationship.direction] };
    return { link: { ...link, relationship }, node: nodes[at]! };
  });
  if (!isPlain(pattern) || pattern.variable || steps.length < nodes.length - 1) return pattern;
  return { chain: { first: nodes.at(-1)!, steps: steps.reverse() } };
}

const trailingPredicates: Rewrite = (match) => {
  const moved: Expression[] = [];
  const patterns = mapElements(match, (element) => {
    const { variable: name, labels, properties = {}, where } = element;
    if (name === undefined || JSON.stringify(labels ?? {}).includes("isDynamic")) return element;
    if (labels) moved.push({ kind: "hasLabels", variable: name, labels });
    for (const [key, value] of Object.entries(properties))
      moved.push(binary(property(name, key), "=", value));
    moved.push(...conjuncts(where));
    return { ...element, labels: undefined, properties: undefined, where: undefined };
  });
  return [{ ...match, patterns, where: allOf([...moved, ...conjuncts(match.where)]) }];
};

const inlinePredicates: Rewrite = (match) => {
  const rest = new Set(conjuncts(match.where));
  const patterns = mapElements(match, (element) => {
    const properties = { ...element.properties };
    for (const one of rest) {
      if (one.kind !== "binary" || one.operator !== "=" || !isConstant(one.right)) continue;
      const { left } = one;
      if (left.kind !== "property" || left.variable !== element.variable) continue;
      if (left.key in properties) continue;
      properties[left.key] = one.right;
      rest.delete(one);
    }
    return { ...element, properties };
  });
  return [{ ...match, patterns, where: allOf([...rest]) }];
};

/** Relationships of one MATCH differ, so those of the second clause are compared with the first's. */
const splitMatch: Rewrite = (match, source) => {
  const [pattern, ...others] = match.patterns as [Pattern, ...Pattern[]];
  const chains = match.patterns.map(({ chain }) => chain);
  const elements = chains.flatMap((chain) => [
    ...nodesOf(chain),
    ...chain.steps.map(({ link }) => (link.kind === "single" ? link.relationship : {})),
  ]) as Element[];
  const isSimple = ({ variable, where, properties = {} }: Element) =>
    variable !== undefined && !where && Object.values(properties).every(isConstant);
  if (match.optional || match.mode || !match.patterns.every(isPlain)) return undefined;
  if (pattern.variable || !elements.every(isSimple)) return undefined;
  const { first, steps } = pattern.chain;
  const at = source.random.between(0, steps.length);
  const head = { first, steps: steps.slice(0, at) };
  const joint = { variable: nodesOf(head).at(-1)!.variable };
  const tail = [{ chain: { first: joint, steps: steps.slice(at) } }, ...others];
  const edges = (chain: Chain) =>
    chain.steps.flatMap(({ link }) =>
      link.kind === "single" ? variable(link.relationship.variable!) : [],
    );
  const differ = edges(head).flatMap((one) =>
    tail.flatMap(({ chain }) => edges(chain)).map((other) => binary(one, "<>", other)),
  );
  return [
    { kind: "match", optional: false, patterns: [{ chain: head }] },
    { ...match, patterns: tail, where: allOf([...conjuncts(match.where), ...differ]) },
  ];
};

/** The first conjunct that tests a property against a list of distinct literals, and the others. */
function membership({ where }: Match) {
  for (const one of conjuncts(where)) {
    if (one.kind !== "binary" || one.operator !== "IN" || one.right.kind !== "list") continue;
    const { left, right } = one;
    const texts = right.items.flatMap((item) =>
      item.kind === "literal" ? printLiteral(item.value).replaceAll(".0", "") : [],
    );
    if (texts.length > 0 && new Set(texts).size === right.items.length)
      return { tested: left, list: right, rest: conjuncts(where).filter((other) => other !== one) };
  }
  return undefined;
}

const withAll = (where: Expression | undefined): Clause => ({
  kind: "with",
  projection: { distinct: false, star: true, items: [], orderBy: [] },
  where,
});

export const REWRITES: Readonly<Record<string, Rewrite>> = {
  "reversed patterns": (match) => [{ ...match, patterns: match.patterns.map(reversed).reverse() }],
  "reordered predicates": (match) => [{ ...match, where: allOf(conjuncts(match.where).reverse()) }],
  "trailing predicates": trailingPredicates,
  "inline predicates": inlinePredicates,
  "a filter after WITH": (match) => {
    const hasVariable = match.patterns.some(({ chain }) => chain.first.variable);
    if (match.optional || !match.where || !hasVariable) return undefined;
    return [{ ...match, where: undefined }, withAll(match.where)];
  },
  "a split MATCH": splitMatch,
  "UNWIND for IN": (match, source) => {
    const found = membership(match);
    if (match.optional || !found || !match.patterns.every(isPlain)) return undefined;
    const item = source.fresh("item");
    const where = allOf([binary(found.tested, "=", variable(item)), ...found.rest]);
    return [
      { kind: "unwind", list: found.list, variable: item },
      { ...match, where },
    ];
  },
  "OR for IN": (match) => {
    const found = membership(match);
    if (!found) return undefined;
    const equalities = found.list.items.map((item) => binary(found.tested, "=", item));
    const any = equalities.reduce((left, right) => binary(left, "OR", right));
    return [{ ...match, where: allOf([any, ...found.rest]) }];
  },
  "a named path": (match, source) => {
    const named = (one: Pattern) => ({ ...one, variable: one.variable ?? source.fresh("path") });
    return [{ ...match, patterns: match.patterns.map(named) }];
  },
};

/** Applies a rewrite to one MATCH. No later clause may be `WITH DISTINCT *`, which sees new variables. */
export function rewrite(
  clauses: readonly Clause[],
  name: string,
  source: Source,
): Clause[] | undefined {
  const matches = clauses.filter((clause) => clause.kind === "match");
  if (matches.length === 0) return undefined;
  const match = source.pick(matches);
  const replacement = REWRITES[name]!(match, source);
  return replacement && clauses.toSpliced(clauses.indexOf(match), 1, ...replacement);
}
