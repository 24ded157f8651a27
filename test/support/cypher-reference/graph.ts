/** The model of a graph and of Cypher values. Entities are compared by object identity. */

/** An integer is a `bigint` and a float is a `number`. */
export type Scalar = null | boolean | string | bigint | number;
export type Literal = Scalar | readonly Literal[];
export type Value = Scalar | Node | Relationship | Path | readonly Value[];

/** A property that is missing has no key; null is never stored. */
export type Properties = Record<string, Literal>;

export interface Node {
  readonly kind: "node";
  labels: string[];
  readonly properties: Properties;
}

export interface Relationship {
  readonly kind: "relationship";
  readonly type: string;
  readonly start: Node;
  readonly end: Node;
  readonly properties: Properties;
}

export interface Path {
  readonly kind: "path";
  readonly nodes: readonly Node[];
  readonly relationships: readonly Relationship[];
}

export interface Graph {
  nodes: Node[];
  relationships: Relationship[];
}

export const isList = (value: Value): value is readonly Value[] => Array.isArray(value);

export const isNumber = (value: Value): value is bigint | number =>
  typeof value === "bigint" || typeof value === "number";
