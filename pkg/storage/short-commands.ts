import type { Operation } from "./graph/graph.js";
import type { RowCommand } from "./tables/row-command.js";
import { LOOK_UP_SPACE } from "./tables/row-store.js";

/**
 * Things that a batch may touch where others wait for the thread. It decides where the batch is
 * applied, never what comes of it. So many take 100 ms, and a few times that on a busy machine.
 */
export const SHORT_STEPS_MAX = 2_000;
/** The same for a batch that is applied in slices. To read it, and to note its effects, has no pause. */
export const SLICED_STEPS_MAX = 10_000;
export const SLICED_BYTES_MAX = 4 * 1024 * 1024;
/** A check without an index may look at 10,000 nodes. */
const SCAN_STEPS = 250;
/** These read or change everything of a label, or of an index. */
const OVER_MANY = /index|schema/;

/** What the store knows of what a command names. */
interface Known {
  /** Counts the edges of a node up to `limit`. */
  edgesOf(id: string, limit: number): number;
  isIndexed(label: string, property: string): boolean;
}

/** @returns how many things a command may touch; above `SHORT_STEPS_MAX` it is not counted further */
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

/** Slices end between operations, so each of them must touch one thing only. */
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

/** Whole spaces, look-ups over all rows and counts of rows have no bound. */
export function stepsOfRows({ rows, drop = [] }: RowCommand): number {
  const isBounded =
    drop.length === 0 && rows.every((step) => !("prefix" in step) && step.space !== LOOK_UP_SPACE);
  return isBounded ? rows.length : Number.POSITIVE_INFINITY;
}
