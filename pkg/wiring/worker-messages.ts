import type { MessagePort } from "node:worker_threads";
import type { FromNode, ReplicationLimits } from "../replication/index.js";
import type { LogFields, LogLevel } from "../runtime/index.js";
import type { OptionalMembers } from "../storage/index.js";
import type { NodeSetup } from "./modes/node-setup.js";

/** The data needed to build a node in another thread. */
export interface ReplicationSetup {
  readonly setup: NodeSetup;
  readonly limits: ReplicationLimits;
}

/** The `workerData` of the replication worker. */
export interface ReplicationWorkerData extends ReplicationSetup {
  /**
   * The port to the thread that runs the state machine. Undefined if it runs in the thread that
   * started this worker.
   */
  readonly stateMachine: MessagePort | undefined;
  readonly applyAheadMax: number;
  readonly members: OptionalMembers;
}

/**
 * Messages from the replication worker: those of its node, and log lines for the thread that owns
 * the logger to write.
 */
export type FromWorker =
  | FromNode
  | {
      readonly kind: "log";
      readonly level: LogLevel;
      readonly event: string;
      readonly message: string;
      readonly fields: LogFields;
    };
