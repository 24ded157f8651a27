import type { Operation } from "./graph/graph.js";
import type { RowCommand } from "./tables/row-command.js";
import { LOOK_UP_SPACE } from "./tables/row-store.js";

/**
 * Highest cost, in records touched, of a batch that is applied without yielding on a shared thread:
 * about 100 ms, more on a busy machine. It affects where a batch runs, never its result.
 */
export const SHORT_STEPS_MAX = 2_000;
/**
 * Highest cost of a batch that is applied in slices. Parsing and recording effects cannot yield.
 */
export const SLICED_STEPS_MAX = 10_000;
export const SLICED_BYTES_MAX = 4 * 1024 * 1024;
/** Cost of a `check` without an index, which may scan 10,000 nodes. */
const SCAN_STEPS = 250;
/** Schema operations have unbounded cost: they may process a whole label or index. */
const OVER_MANY = /index|schema/;

/** Store statistics that cost estimation needs. */
interface Known {
  /** Counts the edges of a node up to `limit`. */
  edgesOf(id: string, limit: number): number;
  isIndexed(label: string, property: string): boolean;
}

/** Estimates how many records a command may touch. Counting stops above `SHORT_COST_MAX`. */
export function stepsOf(operations: readonly Operation[], known: Known): number {
  let steps = 0;
  for (const operation of operations) {
    if (OVER_MANY.test(operation.op)) return Number.POSITIVE_INFINITY;
    steps += 1;
    if (operation.op === "delete_node") steps += known.edgesOf(operation.id, SHORT_STEPS_MAX);
    if (operation.op === "check") steps += stepsOfCheck(operation, known);
    if (steps > SHORT_STEPS_MAX) break;
  }
  return steps;
}

/** Slices end between operations, so every operation must touch at most one record. */
export function isSliceable(operations: readonly Operation[], known: Known): boolean {
  return operations.every((operation) => {
    if (operation.op === "check") return stepsOfCheck(operation, known) <= 1;
    return operation.op !== "delete_node" && !OVER_MANY.test(operation.op);
  });
}

function stepsOfCheck(check: Extract<Operation, { op: "check" }>, known: Known): number {
  const isFound = "node" in check || known.isIndexed(check.label, check.property);
  return isFound ? check.count : SCAN_STEPS;
}

/** Cost of a row command. Keyspace drops, index changes and prefix counts are unbounded. */
export function stepsOfRows({ rows, drop = [] }: RowCommand): number {
  const isBounded =
    drop.length === 0 && rows.every((step) => !("prefix" in step) && step.space !== LOOK_UP_SPACE);
  return isBounded ? rows.length : Number.POSITIVE_INFINITY;
}
