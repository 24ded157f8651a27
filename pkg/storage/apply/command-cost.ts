import type { Operation } from "../graph/graph.ts";
import type { RowCommand } from "../tables/row-command.ts";
import { INDEX_KEYSPACE } from "../tables/row-store.ts";

/**
 * Highest cost, in records touched, of a batch that is applied without yielding on a thread shared
 * with replication: about 100 ms, more on a busy machine. The limit affects how and on which thread
 * a batch is applied, never its result.
 */
export const SHORT_COST_MAX = 2_000;
/**
 * The most entries that are applied without yielding. The cost does not include the stored size of a
 * record, so a full batch of small updates can still take long.
 */
export const SHORT_ENTRIES_MAX = 64;
/**
 * Highest cost of a batch that is applied in slices. A limit is needed because parsing a command
 * and serializing its changed records cannot yield.
 */
export const SLICED_COST_MAX = 10_000;
export const SLICED_BYTES_MAX = 4 * 1024 * 1024;
/** Converting floats to this many bytes of text costs as much as touching a record. */
export const BYTES_PER_STEP = 2_048;
/** The cost of a `check` operation that cannot use an index and may scan 10,000 nodes. */
const SCAN_COST = 250;
/** Schema operations have unbounded cost: they may process a whole label or index. */
const SCHEMA_OPERATION = /index|schema/;

/** Store statistics that cost estimation needs. */
interface StoreStats {
  /** Counts the edges of a node up to `limit`. */
  edgesOf(id: string, limit: number): number;
  isIndexed(label: string, property: string): boolean;
}

/** Estimates how many records a command may touch. Counting stops above `SHORT_COST_MAX`. */
export function estimateCost(operations: readonly Operation[], stats: StoreStats): number {
  let cost = 0;
  for (const operation of operations) {
    if (SCHEMA_OPERATION.test(operation.op)) return Number.POSITIVE_INFINITY;
    cost += 1;
    if (operation.op === "delete_node") cost += stats.edgesOf(operation.id, SHORT_COST_MAX);
    if (operation.op === "check") cost += checkCost(operation, stats);
    if (cost > SHORT_COST_MAX) break;
  }
  return cost;
}

/** A slice can end only between operations, so each must touch at most one record. */
export function isSliceable(operations: readonly Operation[], stats: StoreStats): boolean {
  return operations.every((operation) => {
    if (operation.op === "check") return checkCost(operation, stats) <= 1;
    return operation.op !== "delete_node" && !SCHEMA_OPERATION.test(operation.op);
  });
}

function checkCost(check: Extract<Operation, { op: "check" }>, stats: StoreStats): number {
  const usesIndex = "node" in check || stats.isIndexed(check.label, check.property);
  return usesIndex ? check.count : SCAN_COST;
}

/**
 * Estimates how many records a write to SQL tables touches. Returns infinity if the command drops a
 * table's storage, changes an index definition or has a precondition on a key range.
 */
export function estimateRowsCost({ rows, drop = [] }: RowCommand): number {
  const isBounded =
    drop.length === 0 && rows.every((step) => !("prefix" in step) && step.space !== INDEX_KEYSPACE);
  return isBounded ? rows.length : Number.POSITIVE_INFINITY;
}
