import type { Awaitable } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { DecodedCommand } from "../graph/commands.ts";
import type { GraphEdge, Operation, OperationResult, Properties } from "../graph/graph.ts";
import { validateOperations } from "../graph/validate.ts";
import type { Outcome } from "./state-engine.ts";

/** The methods of `Storage` that bypass the log, to load a store before replication starts. */
export abstract class OfflineWrites {
  /** @throws ReplicationError if the command is refused, or log entries have been applied */
  protected abstract writeOffline(command: DecodedCommand): Awaitable<OperationResult>;

  createNode(id: string, labels: readonly string[], properties: Properties) {
    return this.writeOffline(command({ op: "put_node", id, labels, properties }, "absent"));
  }

  updateNode(id: string, labels: readonly string[], properties: Properties) {
    return this.writeOffline(command({ op: "put_node", id, labels, properties }, "present"));
  }

  deleteNode(id: string, options: { readonly detach?: boolean } = {}) {
    return this.writeOffline(command({ op: "delete_node", id, detach: options.detach ?? false }));
  }

  createEdge(edge: Omit<GraphEdge, "version">) {
    return this.writeOffline(command({ op: "put_edge", ...edge }, "absent"));
  }

  deleteEdge(id: string) {
    return this.writeOffline(command({ op: "delete_edge", id }));
  }

  setProperty(nodeId: string, key: string, value: Properties[string]) {
    const properties = Object.fromEntries([[key, value]]);
    return this.writeOffline(command({ op: "patch_node", id: nodeId, properties }));
  }
}

function command(operation: Operation, expect?: DecodedCommand["expect"]): DecodedCommand {
  return { requestId: "", timestampMs: 0, operations: validateOperations([operation]), expect };
}

/** @throws ReplicationError if the command was refused */
export function toOperationResult(outcome: Outcome): OperationResult {
  if (!outcome.ok) throw new ReplicationError(outcome.code, outcome.message);
  return (outcome.value as unknown as readonly OperationResult[])[0] as OperationResult;
}

export function drivenByLogError(): ReplicationError {
  return new ReplicationError(
    "READ_ONLY",
    "this storage is driven by a log; write through its replicator",
  );
}
