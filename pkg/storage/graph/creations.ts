import type { JsonValue } from "../../base/index.ts";
import { SLICE_STEPS, type Slices } from "../apply/slices.ts";
import type { Operation, Precondition } from "./graph.ts";

/** What many entities have in common. It has either `labels` or `type`. */
export interface CreationShape {
  readonly labels?: readonly string[];
  readonly type?: string;
  readonly keys: readonly string[];
}

/** The content of a creation batch. Each entity is a row of consecutive `values`. */
export interface CreationRows {
  readonly shapes: readonly CreationShape[];
  readonly values: readonly JsonValue[];
}

/** The offset of the first property in a row, after its shape, its id and a relationship's ends. */
export const firstValueOf = ({ type }: CreationShape): number => (type === undefined ? 2 : 4);

export const widthOf = (shape: CreationShape): number => firstValueOf(shape) + shape.keys.length;

export function countRows({ shapes, values }: CreationRows): number {
  let count = 0;
  for (let at = 0; at < values.length; at += widthOf(shapes[values[at] as number]!)) count += 1;
  return count;
}

export interface IdProbe {
  /** Whether an entity has one of the ids. */
  hasAny?(table: "nodes" | "edges", ids: readonly string[]): boolean;
}

/** Smaller commands look each id up when they evaluate its precondition. */
const PROBED_OPERATIONS_MIN = 16;

export const ABSENT = { exists: false } as const satisfies Precondition;

/** A put on condition that its entity does not exist. */
export type Creation = Extract<Operation, { readonly op: "put_node" | "put_edge" }> & {
  readonly if: typeof ABSENT;
};

export function isCreation(operation: Operation): operation is Creation {
  if (operation.op !== "put_edge" && operation.op !== "put_node") return false;
  const condition = operation.if;
  return condition !== undefined && "exists" in condition && !condition.exists;
}

/**
 * Evaluates the preconditions of all creations with one lookup per slice.
 * @returns false if they must be evaluated one by one, which also finds the first that fails
 */
export function* areCreationsNew(
  store: IdProbe,
  operations: readonly Operation[],
): Slices<boolean> {
  if (operations.length < PROBED_OPERATIONS_MIN || store.hasAny === undefined) return false;
  for (let start = 0; start < operations.length; start += SLICE_STEPS) {
    const nodes: string[] = [];
    const edges: string[] = [];
    for (const operation of operations.slice(start, start + SLICE_STEPS)) {
      if (isCreation(operation)) (operation.op === "put_node" ? nodes : edges).push(operation.id);
    }
    if (store.hasAny("nodes", nodes) || store.hasAny("edges", edges)) return false;
    yield;
  }
  return true;
}
