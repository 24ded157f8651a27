import type { MessagePort } from "node:worker_threads";
import type { FromNode, ReplicationLimits } from "../replication/index.ts";
import type { LogFields, LogLevel } from "../runtime/index.ts";
import type { OptionalMembers } from "../state-machine/state-machine-port.ts";
import type { MetricUpdate } from "./forwarding-metrics.ts";
import type { KindTraits } from "./kinds/state-kind.ts";
import type { NodeSetup } from "./modes/node-setup.ts";

/** The data needed to build a node in another thread. */
export interface ReplicationSetup {
  readonly setup: NodeSetup;
  readonly limits: ReplicationLimits;
  readonly kind: KindTraits;
  /** The module of the kind's command rules, if it has any. */
  readonly rulesUrl: string | undefined;
  readonly gatePort?: MessagePort | undefined;
}

export interface ReplicationWorkerData extends ReplicationSetup {
  /**
   * The port to the thread that runs the state machine. Undefined if it runs in the thread that
   * started this worker.
   */
  readonly stateMachine: MessagePort | undefined;
  readonly applyAheadMax: number;
  readonly members: OptionalMembers;
}

/** The node's messages, and the metrics and log lines of its thread. */
export type FromWorker =
  | FromNode
  | { readonly kind: "metric_updates"; readonly updates: readonly MetricUpdate[] }
  | {
      readonly kind: "log";
      readonly level: LogLevel;
      readonly event: string;
      readonly message: string;
      readonly fields: LogFields;
    };
