import type { MessagePort } from "node:worker_threads";
import type { JsonValue, NodeId } from "../../base/index.ts";
import type { Clock, Logger, Timers } from "../../runtime/index.ts";
import type { CoreView } from "../core/effects.ts";
import type { FormatInfo, LogStore } from "../ports/index.ts";
import type { Write } from "./tickets.ts";

export type GatedWrite = Pick<
  Write,
  "kind" | "payload" | "routing" | "claim" | "isRetry" | "onResult"
>;

export interface GateHost {
  readonly log: Pick<LogStore, "firstIndex" | "last" | "read" | "outline">;
  /** False on a standalone node. */
  readonly isReplicated: boolean;
  view(): CoreView;
  appliedIndex(): number;
  /** Whether this node's connection to another member is open. */
  isConnected(node: NodeId): boolean;
  /** Resolves once this node has passed a `LEADER` read barrier. */
  confirmLeadership(): Promise<void>;
}

/**
 * Admission control on the leader, in the same step as the log append. The transaction layer uses
 * it for locks and validation. Claims and requests are opaque to replication.
 */
export interface WriteGate {
  /** Passes writes to `append`, in order, or refuses them through their `onResult`. */
  admit<W extends GatedWrite>(writes: readonly W[], append: (writes: readonly W[]) => void): void;
  /**
   * Responds to a request of any node's client.
   * @param from - the member that sent it, if it is remote
   * @throws ReplicationError `NO_LEADER` if this node does not lead
   */
  handle(request: JsonValue, isRemote: boolean, from?: NodeId): Promise<JsonValue>;
  /**
   * Stops granting locks, and calls `handOver` once their holder has finished, or after
   * `HANDOVER_WAIT_MS`. Locks are granted again when its promise resolves.
   */
  beforeHandover?(handOver: () => Promise<void>): void;
  /** Called after the core has handled inputs. */
  stepped(): void;
  /** Called at the node's housekeeping interval. */
  tick(): void;
  health?(): { readonly clockSkewMs: number };
  /** The last index of entries that the leader executes again unless one batch applies them all. */
  readonly groupEnd?: number | undefined;
  /** Set while the gate is stuck. The node is then unhealthy, and steps down. */
  readonly stall?: string | undefined;
  /** True if `stall` is a statement whose result nobody can use. */
  readonly isStallAbandoned?: boolean;
  /** True while the node should keep leading despite `stall`. */
  readonly toleratesStall?: boolean;
  /** Called before the node stops accepting proposals, to append or refuse the queued writes. */
  drain?(timeoutMs: number): Promise<void>;
}

/** For a gate that calls the state machine's writer thread. */
export interface WriterGateDeps {
  readonly port: MessagePort;
  /** The gate that assigns timestamps. */
  readonly inner: WriteGate;
  readonly level: { readonly current: FormatInfo | undefined };
  readonly applyTimeoutMs: number;
  readonly commitTimeoutMs: number;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** The admin command that carries a request to the leader's write gate. */
export const COORDINATE_ACTION = "coordinate";

/** How long a planned change of leader waits for an open transaction. */
export const HANDOVER_WAIT_MS = 4_000;
