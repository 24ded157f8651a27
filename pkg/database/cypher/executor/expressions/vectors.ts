/**
 * Evaluates expressions over a stored vector on the read cache's packed floats, without building its
 * list. Whatever the cache cannot answer, such as a null, an own write or an error, is left to the
 * ordinary evaluation.
 */

import type { EntityKind, Key, KeyedGraph, VectorColumn } from "../../../../storage/keyed-graph.ts";
import {
  float,
  type Similarity,
  toVector,
  type Value,
  VectorQuery,
} from "../../../../storage/values/index.ts";
import { SIMILARITIES } from "../../functions/vectors.ts";
import type { Expr, ExprOf, Pipeline } from "../../planner/plan.ts";
import { isEntity } from "../../planner/seeks.ts";
import { contains, isVolatile } from "../../planner/traversal.ts";
import type { Compiler, Evaluate } from "../compiler.ts";
import type { ExecutionState, Row } from "../state.ts";

interface StoredVector {
  readonly entity: EntityKind;
  readonly slot: number;
  readonly property: string;
}

interface Comparison extends StoredVector {
  readonly similarity: Similarity;
  readonly other: Expr;
}

function storedVectorOf(expression: Expr | undefined): StoredVector | undefined {
  if (expression?.kind !== "property" || !isEntity(expression.target)) return undefined;
  const { holds: entity, slot } = expression.target;
  return { entity, slot, property: expression.key };
}

function comparisonOf(call: ExprOf<"call">): Comparison | undefined {
  const similarity = SIMILARITIES.get(call.name);
  if (similarity === undefined || isVolatile(call)) return undefined;
  const [a, b] = call.arguments as [Expr, Expr];
  const first = storedVectorOf(a);
  const stored = first ?? storedVectorOf(b);
  return stored && { ...stored, similarity, other: first ? b : a };
}

const nameOf = ({ entity, property }: StoredVector): string => `${entity} ${property}`;

/** The properties that a plan passes to a similarity function. */
export function comparedProperties(plan: Pipeline): ReadonlySet<string> {
  const names = new Set<string>();
  contains(plan, (part) => {
    const comparison = part.kind === "call" ? comparisonOf(part as ExprOf<"call">) : undefined;
    if (comparison !== undefined) names.add(nameOf(comparison));
    return false;
  });
  return names;
}

export function isCompared(expression: Expr, compared: ReadonlySet<string>): boolean {
  const stored = storedVectorOf(expression);
  return stored !== undefined && compared.has(nameOf(stored));
}

/**
 * Speeds up a similarity, and the `IS NULL` and `size()` with which applications guard it.
 * @param compared - the plan's `comparedProperties`
 * @param ordinary - evaluates the same expression
 */
export function withPackedVectors(
  expression: Expr,
  compared: ReadonlySet<string>,
  c: Compiler,
  ordinary: Evaluate,
): Evaluate {
  if (compared.size === 0 || (expression.kind !== "call" && expression.kind !== "is-null"))
    return ordinary;
  const isCall = expression.kind === "call";
  const comparison = isCall ? comparisonOf(expression) : undefined;
  if (comparison !== undefined) return compileComparison(comparison, c, ordinary);
  if (isCall && expression.name !== "size") return ordinary;
  const stored = storedVectorOf(isCall ? expression.arguments[0] : expression.operand);
  if (stored === undefined || !compared.has(nameOf(stored))) return ordinary;
  const readerOf = c.local((run) => new VectorReader(stored, run));
  return (row, run) => {
    const dimensions = readerOf(run).dimensions(row);
    if (dimensions === 0) return ordinary(row, run);
    return isCall ? dimensions : expression.negated;
  };
}

function compileComparison(comparison: Comparison, c: Compiler, ordinary: Evaluate): Evaluate {
  const other = c.expression(comparison.other);
  const readerOf = c.local((run) => new VectorReader(comparison, run));
  return (row, run) => {
    const reader = readerOf(run);
    if (reader.dimensions(row) === 0) return ordinary(row, run);
    const score = reader.score(row, run.countWork(other(row, run)), comparison.similarity);
    return Number.isNaN(score) ? ordinary(row, run) : float(score);
  };
}

/** The state of one expression in one execution. */
class VectorReader {
  readonly #stored: StoredVector;
  readonly #run: ExecutionState;
  #graph: KeyedGraph;
  #column: VectorColumn;
  /** The last value that vectors were compared with, which is usually a parameter. */
  #given: Value = null;
  #query: VectorQuery | undefined;

  constructor(stored: StoredVector, run: ExecutionState) {
    this.#stored = stored;
    this.#run = run;
    this.#graph = run.graph.keyed;
    this.#column = this.#graph.vectors(stored.entity, stored.property);
  }

  /** 0 unless the snapshot has the entity's current value, and that is a vector. */
  dimensions(row: Row): number {
    const { entity, slot, property } = this.#stored;
    const { graph, writeSet } = this.#run;
    const key = row[slot] as Key | null;
    if (key === null) return 0;
    if (!writeSet.isPassThrough) {
      if ((entity === "node" ? writeSet.nodes : writeSet.edges).byKey.has(key)) return 0;
      graph.markRead(entity, key);
    }
    if (this.#graph !== graph.keyed) {
      this.#graph = graph.keyed;
      this.#column = graph.keyed.vectors(entity, property);
    }
    return this.#column.dimensions(key);
  }

  /** Call after `dimensions`. NaN if the two cannot be compared. */
  score(row: Row, given: Value, similarity: Similarity): number {
    if (given !== this.#given) {
      const vector = toVector(given);
      [this.#given, this.#query] = [given, vector && new VectorQuery(vector, similarity)];
    }
    const key = row[this.#stored.slot] as Key;
    return this.#query === undefined ? Number.NaN : this.#column.score(key, this.#query);
  }
}
