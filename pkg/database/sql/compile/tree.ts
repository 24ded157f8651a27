/**
 * The syntax tree of a generated SQLite statement. The compiler builds and inspects trees only, and
 * `printSql` turns the finished one into text. A value from the user enters a tree only as a
 * `literal` node, so it cannot be mistaken for syntax.
 */
import { SqlError } from "../errors.ts";
import { VOLATILE_FUNCTIONS } from "../functions/session-calls.ts";
import type { Cell } from "../types/arrays.ts";

interface Node<Kind, Value> {
  readonly kind: Kind;
  readonly value: Value;
  readonly children: readonly Sql[];
  /** The `TRAIT` bits of the subtree. */
  readonly traits: number;
  /** The number of nodes, counting a shared subtree once for each use. */
  readonly size: number;
}

export type Sql =
  | Node<"literal", Cell>
  /** A column of a FROM item, such as `r1.c2`. */
  | Node<"column", string>
  /** A generated name, a parameter, a keyword, or the query of a stored relation. */
  | Node<"verbatim", string>
  | Node<"call", string>
  /** An infix operator with two or more operands, in parentheses. */
  | Node<"operator", string>
  /** The children, separated by `value`. */
  | Node<"list", string>
  /** Fixed syntax around and between the children. */
  | Node<"syntax", readonly string[]>
  /**
   * Marks its only child as a query, or as a call of an aggregate, window or set-returning function.
   * The value identifies the query that computes the call.
   */
  | Node<Marker, symbol | null>;

type Marker = "select" | "aggregate" | "window" | "set";

export const TRAIT = {
  /** Each evaluation may give another value. */
  volatile: 1,
  column: 2,
  /** It calls a set-returning function outside of any `select` node. */
  set: 8,
  /** It calls a window function outside of any `select` node. */
  window: 16,
  /** It has a COLLATE RTRIM, which SQLite would also apply to a comparison of the whole. */
  collation: 32,
} as const;

export const hasTrait = ({ traits }: Sql, trait: number): boolean => (traits & trait) !== 0;

const VOLATILE_CALLS: ReadonlySet<string> = new Set(VOLATILE_FUNCTIONS.map((name) => `_${name}`));
export const isVolatileCall = (node: Sql): node is Node<"call", string> =>
  node.kind === "call" && VOLATILE_CALLS.has(node.value);

/** Shared subtrees can make the printed statement exponentially larger than its source. */
const NODES_MAX = 1_000_000;
const LEAF: readonly Sql[] = [];

function nodeOf(kind: Sql["kind"], value: Sql["value"], children: readonly Sql[]): Sql {
  let traits = 0;
  let size = 1;
  for (const child of children) {
    traits |= child.traits;
    size += child.size;
  }
  if (size > NODES_MAX)
    throw new SqlError("54001", "the statement is too complex", { hint: "split it" });
  if (kind === "select") traits = traits & ~(TRAIT.set | TRAIT.window | TRAIT.collation);
  else if (kind === "column" || kind === "set" || kind === "window") traits |= TRAIT[kind];
  else if (kind === "call" && VOLATILE_CALLS.has(value as string)) traits |= TRAIT.volatile;
  else if (kind === "operator" && value === "COLLATE")
    traits = children[1]?.value === "RTRIM" ? traits | TRAIT.collation : traits & ~TRAIT.collation;
  return { kind, value, children, traits, size } as Sql;
}

/** A `bigint` is an INTEGER, and a `number` is a REAL. */
export const literal = (value: Cell): Sql => nodeOf("literal", value, LEAF);
export const NULL: Sql = literal(null);

export const columnRef = (table: string, name: string): Sql =>
  nodeOf("column", `${table}.${name}`, LEAF);

export const tableOfColumn = ({ value }: Sql): string =>
  (value as string).split(".", 1)[0] as string;

/** @param text - never from the user */
export const verbatim = (text: string): Sql => nodeOf("verbatim", text, LEAF);

/** The name of a query's output: `c1` for the first. */
export const outputName = (index: number): Sql => verbatim(`c${index + 1}`);

/** A JavaScript number stands for an integer literal. */
type Operand = Sql | number;
const toNode = (operand: Operand): Sql =>
  typeof operand === "number" ? literal(BigInt(operand)) : operand;

export const call = (name: string, ...args: readonly Operand[]): Sql =>
  nodeOf("call", name, args.map(toNode));

export const infix = (left: Operand, operator: string, right: Operand): Sql =>
  nodeOf("operator", operator, [toNode(left), toNode(right)]);

export const collated = (value: Sql, collation: "RTRIM" | "BINARY"): Sql =>
  infix(value, "COLLATE", verbatim(collation));

/** Splits a list into runs of at most `size` items. */
export const runsOf = <T>(items: readonly T[], size: number): readonly (readonly T[])[] =>
  Array.from({ length: Math.ceil(items.length / size) }, (_, at) =>
    items.slice(at * size, (at + 1) * size),
  );

/** Each operand of a chain adds a level to SQLite's expression tree, which may have 1,000. */
const CHAIN_MAX = 100;

/** Joins one or more operands with an associative operator. */
export function chain(operator: string, operands: readonly Sql[]): Sql {
  if (operands.length === 1) return operands[0] as Sql;
  if (operands.length <= CHAIN_MAX) return nodeOf("operator", operator, operands);
  return chain(
    operator,
    runsOf(operands, CHAIN_MAX).map((run) => chain(operator, run)),
  );
}

export const list = (items: readonly Sql[], separator = ", "): Sql =>
  nodeOf("list", separator, items);

export const EMPTY: Sql = list([]);

/** A template of fixed syntax, such as sql`CAST(${value} AS REAL)`. */
export const sql = (text: readonly string[], ...children: readonly Operand[]): Sql =>
  nodeOf("syntax", text, children.map(toNode));

export const marked = (kind: Marker, child: Sql, owner: symbol | null = null): Sql =>
  nodeOf(kind, owner, [child]);

/** The value of an integer literal; undefined for any other node. */
export const integerOf = ({ kind, value }: Sql): bigint | undefined =>
  kind === "literal" && typeof value === "bigint" ? value : undefined;

export function isSameSql(a: Sql, b: Sql): boolean {
  if (a === b) return true;
  if (a.kind !== b.kind || a.size !== b.size || a.children.length !== b.children.length)
    return false;
  return (
    isSameValue(a.value, b.value) &&
    a.children.every((child, at) => isSameSql(child, b.children[at] as Sql))
  );
}

function isSameValue(a: Sql["value"], b: Sql["value"]): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  return a.length === b.length && a.every((item, at) => item === b[at]);
}

export const someNode = (root: Sql, test: (node: Sql) => boolean): boolean =>
  test(root) || root.children.some((child) => someNode(child, test));

export const countNodes = (root: Sql, test: (node: Sql) => boolean): number =>
  root.children.reduce((count, child) => count + countNodes(child, test), Number(test(root)));

/** Replaces the outermost nodes for which `replacement` returns one. */
export function rewrite(root: Sql, replacement: (node: Sql) => Sql | undefined): Sql {
  const replaced = replacement(root);
  if (replaced !== undefined) return replaced;
  const children = root.children.map((child) => rewrite(child, replacement));
  const isSame = children.every((child, at) => child === root.children[at]);
  return isSame ? root : nodeOf(root.kind, root.value, children);
}
