import { edgeKey, nodeKey, type Operation } from "../../storage/index.js";
import type { Lock } from "../locks/lock-modes.js";

/** Locked in `access share` mode by the creator of a relationship, and exclusively by a deletion. */
export const existenceKey = (id: string): string => `x:${id}`;

/** The keys that graph operations may change: lock keys, and the predicates of serializable reads. */
export function graphFootprint(operations: readonly Operation[]): string[] {
  return operationLocks(operations).flatMap(({ key, mode }) =>
    mode === "access share" ? [] : key,
  );
}

/**
 * The locks of a write without a transaction. `row exclusive` conflicts with a transaction's
 * `exclusive` lock but not with itself, so such writes do not wait for each other.
 */
export function operationLocks(operations: readonly Operation[]): Lock[] {
  const locks: Lock[] = [];
  for (const operation of operations) {
    if (!("id" in operation)) continue;
    const key = operation.op.endsWith("_node") ? nodeKey(operation.id) : edgeKey(operation.id);
    locks.push({ key, mode: "row exclusive" });
    if (operation.op === "delete_node")
      locks.push({ key: existenceKey(operation.id), mode: "access exclusive" });
    if (operation.op === "put_edge")
      for (const end of [operation.from, operation.to])
        locks.push({ key: existenceKey(end), mode: "access share" });
  }
  return locks;
}
