import { positionOf, type SourcePosition } from "./errors.ts";
import type {
  Clause,
  ClauseOf,
  Expression,
  LabelExpression,
  PathPattern,
  Query,
  SingleQuery,
} from "./parser/ast.ts";

/** A warning about a likely mistake in a query. The query still runs. */
export interface Notice {
  readonly kind:
    | "UnknownLabel"
    | "UnknownType"
    | "UnknownProperty"
    | "UnknownCsvColumn"
    | "DroppedCsvValues"
    | "CartesianProduct"
    | "UnavailableNode"
    | "IgnoredBookmark"
    | "ShadowedVariable"
    | "EmptyBatch"
    | "WriteBeforeBatches";
  /**
   * What the warning is about: the unknown label, type or property, or the variables of the
   * patterns that form a Cartesian product.
   */
  readonly subject: string;
  /** A name in the graph that resembles the unknown name, to suggest as a correction. */
  readonly nearest?: string | undefined;
  readonly place: SourcePosition;
}

/**
 * Collects candidate warnings: each label, type and property that the query reads, and each
 * Cartesian product in a MATCH.
 */
export function noticesOf(query: Query, text: string): readonly Notice[] {
  const notices = new Map<string, Notice>();
  const add = (kind: Notice["kind"], subject: string, at: number) => {
    const key = `${kind} ${subject}`;
    if (!notices.has(key)) notices.set(key, { kind, subject, place: positionOf(text, at) });
  };
  const parts = [...partsOf(query)];
  for (const part of parts) {
    if (!isPath(part)) continue;
    for (const { labels } of part.nodes)
      for (const { name, at } of namedLabelsIn(labels)) add("UnknownLabel", name, at);
    for (const one of [...part.nodes, ...part.edges])
      if ("properties" in one && one.properties?.kind === "map")
        for (const { key, at } of one.properties.entries) add("UnknownProperty", key, at);
    for (const edge of part.edges)
      if (!("group" in edge))
        for (const { name, at } of namedLabelsIn(edge.types)) add("UnknownType", name, at);
  }
  for (const { key, at } of propertiesIn(parts)) add("UnknownProperty", key, at + 1);
  for (const { clause, known } of matchesIn(query, new Set())) {
    const free = disconnectedGroups(clause.patterns, known);
    if (free.length > 1) add("CartesianProduct", free.flat().join(", "), clause.at);
  }
  return [...notices.values()];
}

/** Walks the AST, skipping CREATE and MERGE, which may introduce new names. */
function* partsOf(part: unknown): Generator<object> {
  if (typeof part !== "object" || part === null) return;
  if ("kind" in part && (part.kind === "create" || part.kind === "merge")) return;
  yield part;
  for (const inner of Object.values(part)) yield* partsOf(inner);
}

const isPath = (part: object): part is PathPattern => "nodes" in part && "edges" in part;

type Property = Extract<Expression, { readonly kind: "property" }>;

/** The properties read from nodes and relationships. Map keys are not checked. */
function propertiesIn(parts: readonly object[]): readonly Property[] {
  const paths = parts.filter(isPath);
  const entityVariables = new Set(
    paths.flatMap(({ nodes, edges }) =>
      [...nodes, ...edges].flatMap((one) =>
        "variable" in one && one.variable !== undefined ? [one.variable] : [],
      ),
    ),
  );
  const written = new Set<string>();
  for (const part of parts) {
    if ("alias" in part && typeof part.alias === "string") entityVariables.delete(part.alias);
    if ("target" in part && "key" in part && "value" in part) written.add(String(part.key));
  }
  return parts.filter(
    (part): part is Property =>
      "kind" in part &&
      part.kind === "property" &&
      !("value" in part) &&
      isVariableOf((part as Property).target, entityVariables) &&
      !written.has((part as Property).key),
  );
}

const isVariableOf = (target: Expression, names: ReadonlySet<string>) =>
  target.kind === "variable" && names.has(target.name);

type NamedLabel = Extract<LabelExpression, { readonly kind: "name" }>;

/** The labels or types that an expression requires or allows, excluding negated ones. */
function namedLabelsIn(labels: LabelExpression | undefined): readonly NamedLabel[] {
  if (labels?.kind === "name") return [labels];
  return labels !== undefined && "operands" in labels ? labels.operands.flatMap(namedLabelsIn) : [];
}

interface MatchInScope {
  readonly clause: ClauseOf<"match">;
  /** Variables bound before the clause. */
  readonly known: ReadonlySet<string>;
}

function* matchesIn(query: Query, outer: ReadonlySet<string>): Generator<MatchInScope> {
  for (const part of query.parts) yield* matchesInPart(part, outer);
}

function* matchesInPart(
  { clauses }: SingleQuery,
  outer: ReadonlySet<string>,
): Generator<MatchInScope> {
  const known = new Set(outer);
  for (const clause of clauses) {
    if (clause.kind === "match") yield { clause, known: new Set(known) };
    if (clause.kind === "subquery-call") yield* matchesIn(clause.query, known);
    for (const name of namesFrom(clause)) known.add(name);
  }
}

/** The variables that a clause binds. */
function namesFrom(clause: Clause): readonly string[] {
  switch (clause.kind) {
    case "match":
    case "create":
      return clause.patterns.flatMap(variablesOf);
    case "merge":
      return variablesOf(clause.pattern);
    case "unwind":
    case "load-csv":
      return [clause.variable];
    case "with":
      return clause.projection.items.map(({ name }) => name);
    case "procedure":
      return typeof clause.yield === "object" ? clause.yield.map(({ name }) => name) : [];
    case "subquery-call":
      return clause.query.parts.flatMap(({ clauses }) => {
        const last = clauses.at(-1);
        return last?.kind === "return" ? last.projection.items.map(({ name }) => name) : [];
      });
    default:
      return [];
  }
}

function variablesOf(pattern: PathPattern): readonly string[] {
  const inner = pattern.edges.flatMap((edge): readonly (string | undefined)[] =>
    "group" in edge ? variablesOf(edge.group) : [edge.variable],
  );
  const all = [
    pattern.variable,
    pattern.subpath?.variable,
    ...pattern.nodes.map(({ variable }) => variable),
    ...inner,
  ];
  return all.filter((name) => name !== undefined);
}

/**
 * Returns the connected components of the patterns, each as a list of variables; patterns are
 * connected if they share a variable. Omits components that contain a variable bound by an earlier
 * clause.
 */
function disconnectedGroups(
  patterns: readonly PathPattern[],
  known: ReadonlySet<string>,
): readonly (readonly string[])[] {
  let groups: string[][] = [];
  for (const pattern of patterns) {
    const own = [...variablesOf(pattern)];
    const touching = groups.filter((group) => group.some((name) => own.includes(name)));
    groups = [...groups.filter((group) => !touching.includes(group)), [...touching.flat(), ...own]];
  }
  return groups
    .filter((group) => !group.some((name) => known.has(name)))
    .map((group) => [...new Set(group)]);
}
