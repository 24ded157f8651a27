import { LEVEL_NEWEST } from "../apply/format-level.ts";
import { decodeCommand } from "./commands.ts";
import type { Operation } from "./graph.ts";

/** The request id of a command and the keys of the entities that it writes. */
export interface CommandKeys {
  /** The idempotency key of the request; empty if the command has none. */
  readonly requestId: string;
  /**
   * Keys of the written entities (`n:ID` for a node, `e:ID` for an edge), in operation order. Edges
   * that are deleted implicitly with their node are not listed.
   */
  readonly keys: readonly string[];
}

/** A payload that would be refused yields no keys. */
export function keysOfCommand(payload: Uint8Array): CommandKeys {
  const { requestId, operations } = decodeCommand(payload, LEVEL_NEWEST);
  return { requestId, keys: operations.flatMap((operation) => writtenKey(operation) ?? []) };
}

/** The key that identifies a node among all stored records, as when replicas are compared. */
export function nodeKey(id: string): string {
  return `n:${id}`;
}

export function edgeKey(id: string): string {
  return `e:${id}`;
}

/** The key of the node or edge that a validated operation writes, if any. */
export function writtenKey(operation: Operation): string | undefined {
  if (!("id" in operation)) return undefined;
  return operation.op.endsWith("_node") ? nodeKey(operation.id) : edgeKey(operation.id);
}
