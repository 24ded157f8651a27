import type { JsonValue, Position } from "../base/index.ts";
import type { ApplicationStatus } from "../replication/client/application-status.ts";
import type { ClusterApplication } from "../replication/client/cluster-application.ts";
import type { Health, ReplicatorEvent } from "../replication/index.ts";
import type { ConflictEvent } from "../replication/ports/conflict-events.ts";
import type { SnapshotReader } from "../replication/ports/index.ts";
import type { ReadLevel } from "../replication/replicator.ts";
import type { AdminAction } from "../replication/requests.ts";
import type { Admission } from "./admission.ts";
import type { AuditLog } from "./auth/audit-log.ts";
import type { Authenticator } from "./auth/authentication.ts";
import type { ServiceLimits } from "./limits.ts";
import type { RequestMemory } from "./memory/request-memory.ts";
import type { CheckName, CheckResult } from "./monitoring/health-checks.ts";
import type { HistoryEntry } from "./monitoring/history.ts";

/** An event for `onEvent` listeners: a replicator event, a conflict, or a change in lag. */
export type ServiceEvent =
  | ReplicatorEvent
  | ConflictEvent
  | {
      readonly kind: "lag";
      readonly lagEntries: number;
      readonly lagMs: number;
      readonly at: number;
    };

/** The result of comparing all replicas. It has further, mode-specific fields. */
export interface ReplicasReport {
  readonly [name: string]: JsonValue;
  readonly equal: boolean;
}

/**
 * The result of two comparisons: the incremental digest (the data checksum that each write updates)
 * against one recomputed from the rows, and the replicas against each other.
 */
export interface VerifyReport {
  /** True if both comparisons matched. */
  readonly equal: boolean;
  /** `unknown` if the local rows are valid but not all replicas could be compared. */
  readonly result: "equal" | "different" | "unknown";
  readonly position: Position;
  readonly shards: number;
  /** The shards whose local rows do not match the incremental digest. */
  readonly differing: readonly number[];
  /** True if the local values have no checksums, and only the store's structure was checked. */
  readonly structural?: boolean;
  /** Describes the local corruption that `differing` does not show. */
  readonly corruption?: string;
  /** Absent on a standalone node. */
  readonly replicas?: ReplicasReport;
  /** The comparison with the other regions. Present only in mode `multi_region`. */
  readonly regions?: ReplicasReport;
}

/** The progress of the running verification, or the result of the last one. */
export type VerificationState =
  | {
      readonly running: true;
      readonly startedAt: number;
      /**
       * Number of graph nodes and edges checked so far, out of the total in the field `of`. It is 0
       * during the phase that compares replicas.
       */
      readonly read: number;
      readonly of: number;
    }
  | {
      readonly running: false;
      /** Absent if no verification has run since startup. */
      readonly report?: VerifyReport | undefined;
      readonly error?: string | undefined;
    };

/** The operations of a node that do not depend on its kind of state. */
export interface AdminService {
  readonly admission: Admission;
  readonly audit: AuditLog;
  readonly authenticator: Authenticator;
  readonly limits: ServiceLimits;
  /** Undefined if the node has no memory budget. */
  readonly memory: RequestMemory | undefined;
  readonly nodeId: string;

  /** @returns a function that unsubscribes */
  onEvent(listener: (event: ServiceEvent) => void): () => void;

  health(): Promise<Health>;
  /** Undefined unless the node hosts an unmodified application. */
  application(): ApplicationStatus | undefined;
  /** Asks every member. Undefined unless one of them runs an application under `run`. */
  clusterApplication(): Promise<ClusterApplication | undefined>;
  /** Whether the members that the node's read level needs are available. */
  canRead(health: Health): Promise<boolean>;
  /**
   * The leader's health report, which covers all members. Falls back to this node's if the leader
   * does not respond.
   */
  clusterHealth(): Promise<Health>;
  checks(names?: readonly CheckName[]): Promise<readonly CheckResult[]>;
  /** Updates the gauges. Call before each scrape. */
  refreshMetrics(): Promise<void>;

  /** Recent events since startup, oldest first. */
  history(): readonly HistoryEntry[];
  /** Role changes of this node, oldest first, including those before the last restart. */
  failovers(): Promise<JsonValue>;
  /** The last entry applied to storage, and the last one that is durable there. */
  walPosition(): Promise<{ readonly applied: Position; readonly durable: Position }>;
  /**
   * Verifies the data. Concurrent callers share one run. Replicas that cannot be compared count as
   * not equal, and the report gives the reason.
   * @throws ReplicationError `CONFLICT` if the storage cannot recompute its digest, or if a write
   * interrupted that
   */
  verify(): Promise<VerifyReport>;
  /** The progress of the running verification, or the result of the last one. */
  verification(): Promise<VerificationState>;
  /** Opens a consistent snapshot at a read level, by default the node's. The caller must close it. */
  snapshot(level?: ReadLevel): Promise<SnapshotReader>;
  /** @throws ReplicationError `CONFLICT` if the replication mode does not support the command */
  administer(action: AdminAction, args: { readonly [name: string]: JsonValue }): Promise<JsonValue>;

  /** Refuses new requests and ends streams. Requests in flight continue. Idempotent. */
  close(): void;
}
