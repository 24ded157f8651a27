import type { Awaitable, Position } from "../base/index.ts";
import type { StateMachine } from "../replication/ports/index.ts";
import type { GraphEdge, GraphReader, OperationResult, Properties } from "./graph/graph.ts";

/**
 * The graph store: a replicated state machine that also serves reads. The write methods declared
 * here bypass the replication log. They load data before replication starts, and throw
 * `ReplicationError` `READ_ONLY` once the first batch of log entries has been applied.
 */
export interface Storage extends StateMachine, GraphReader {
  createNode(
    id: string,
    labels: readonly string[],
    properties: Properties,
  ): Awaitable<OperationResult>;
  updateNode(
    id: string,
    labels: readonly string[],
    properties: Properties,
  ): Awaitable<OperationResult>;
  deleteNode(id: string, options?: { readonly detach?: boolean }): Awaitable<OperationResult>;
  createEdge(edge: Omit<GraphEdge, "version">): Awaitable<OperationResult>;
  deleteEdge(id: string): Awaitable<OperationResult>;
  setProperty(nodeId: string, key: string, value: Properties[string]): Awaitable<OperationResult>;
  setWALPosition(position: Position): Awaitable<void>;
}
