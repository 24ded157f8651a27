/** The query tree that the generator builds, the printer prints and the reference evaluates. */

import type { Literal } from "./graph.ts";

export type Comparison = "=" | "<>" | "<" | "<=" | ">" | ">=";
export type StringOperator = "STARTS WITH" | "ENDS WITH" | "CONTAINS";
export type BinaryOperator = Comparison | StringOperator | "AND" | "OR" | "XOR" | "IN" | "+" | "/";
export type FunctionName = "coalesce" | "size" | "length" | "type" | "nodes" | "relationships";

export type Expression =
  | { kind: "literal"; value: Literal }
  | { kind: "parameter"; name: string }
  | { kind: "variable"; name: string }
  | { kind: "property"; variable: string; key: string }
  | { kind: "hasLabels"; variable: string; labels: Labels }
  | { kind: "list"; items: Expression[] }
  | { kind: "not"; operand: Expression }
  | { kind: "isNull"; operand: Expression; negated: boolean }
  | { kind: "binary"; operator: BinaryOperator; left: Expression; right: Expression }
  | { kind: "call"; name: FunctionName; operands: Expression[] }
  | Case
  | Quantifier
  | { kind: "subquery"; name: "EXISTS" | "COUNT"; clauses: Clause[] }
  | { kind: "patternPredicate"; chain: Chain };

export interface Case {
  kind: "case";
  /** If present, each `when` is compared with it. Otherwise each `when` is a predicate. */
  operand?: Expression | undefined;
  branches: { when: Expression; result: Expression }[];
  otherwise?: Expression | undefined;
}

export interface Quantifier {
  kind: "quantifier";
  name: "all" | "any" | "none";
  variable: string;
  list: Expression;
  where: Expression;
}

/** A label expression, or a relationship type expression. The operator ":" is the older `:A:B`. */
export type Labels =
  /** A dynamic name is written `$('A')`. */
  | { kind: "name"; name: string; isDynamic?: boolean }
  | { kind: "wildcard" }
  | { kind: "not"; operand: Labels }
  | { kind: "&" | "|" | ":"; left: Labels; right: Labels };

/** What node patterns and relationship patterns have in common. */
export interface Element {
  variable?: string | undefined;
  labels?: Labels | undefined;
  properties?: Record<string, Expression> | undefined;
  where?: Expression | undefined;
}

export interface RelationshipPattern extends Element {
  direction: "out" | "in" | "both";
}

/** `max` is `Infinity` if there is no upper bound. */
export interface Bounds {
  min: number;
  max: number;
}

export type Link =
  | { kind: "single"; relationship: RelationshipPattern }
  /** `-[*1..2]->` or `-[]->{1,2}`. */
  | { kind: "variableLength" | "quantified"; relationship: RelationshipPattern; bounds: Bounds }
  /** A quantified path pattern. */
  | { kind: "group"; chain: Chain; where?: Expression | undefined; bounds: Bounds };

export interface Chain {
  first: Element;
  steps: { link: Link; node: Element }[];
}

export interface Selector {
  /** `ANY SHORTEST` is one of `shortest`, and `ALL SHORTEST` is one of `groups`. */
  kind: "all" | "any" | "shortest" | "groups";
  count: number;
  /** The spelling, such as `SHORTEST 2 PATHS`. */
  text: string;
}

export interface Pattern {
  variable?: string | undefined;
  chain: Chain;
  selector?: Selector | undefined;
  shortestFunction?: "shortestPath" | "allShortestPaths" | undefined;
  parenthesized?: { where?: Expression | undefined } | undefined;
}

export interface Match {
  kind: "match";
  optional: boolean;
  mode?: "REPEATABLE ELEMENTS" | "DIFFERENT RELATIONSHIPS" | undefined;
  patterns: Pattern[];
  where?: Expression | undefined;
}

export interface Aggregate {
  kind: "aggregate";
  name: "count" | "sum" | "avg" | "min" | "max" | "collect";
  distinct: boolean;
  /** Absent in `count(*)`. */
  operand?: Expression | undefined;
}

export interface Item {
  alias: string;
  value: Expression | Aggregate;
  /** The value is a list from `collect`, whose order is not specified. */
  unordered?: boolean;
}

export interface Paging {
  orderBy: { key: Expression; descending: boolean }[];
  skip?: number | undefined;
  limit?: number | undefined;
}

export interface Projection extends Paging {
  distinct: boolean;
  /** `WITH *`. */
  star: boolean;
  items: Item[];
}

export type Write =
  | { kind: "create"; chains: Chain[] }
  | { kind: "setProperty"; variable: string; values: Record<string, Expression> }
  | { kind: "removeProperty"; variable: string; key: string }
  | { kind: "setLabel" | "removeLabel"; variable: string; label: string }
  | { kind: "delete"; variable: string; detach: boolean };

export type Clause =
  | Match
  | { kind: "unwind"; list: Expression; variable: string }
  | { kind: "with"; projection: Projection; where?: Expression | undefined }
  | { kind: "paging"; paging: Paging }
  | Write;

export interface SingleQuery {
  clauses: Clause[];
  /** The RETURN clause. */
  result?: Projection | undefined;
}

export interface Query {
  /** The operands of UNION, or a single query. */
  branches: SingleQuery[];
  unionAll: boolean;
  /** No division may be evaluated for a row that the reference does not evaluate it for. */
  isGuarded?: boolean;
}

export type Parameters = Readonly<Record<string, Literal>>;

/** The variables that the elements of a chain name, including those of its groups. */
export function variablesOf(chain: Chain): string[] {
  const named = (element: Element) => (element.variable === undefined ? [] : [element.variable]);
  return [
    ...named(chain.first),
    ...chain.steps.flatMap(({ link, node }) => [
      ...(link.kind === "group" ? variablesOf(link.chain) : named(link.relationship)),
      ...named(node),
    ]),
  ];
}
