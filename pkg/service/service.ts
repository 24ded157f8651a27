import type { Awaitable, JsonValue, LogIndex, Position } from "../base/index.js";
import type { AdminAction } from "../replication/admin/commands.js";
import type {
  Bookmark,
  Durability,
  Health,
  ReadLevel,
  Receipt,
  ReplicatorEvent,
} from "../replication/index.js";
import type { SnapshotReader } from "../replication/ports/index.js";
import type { CreationBatch } from "../storage/graph/creation-batch.js";
import type {
  Change,
  ConflictNotice,
  EdgeQuery,
  GraphCounts,
  GraphEdge,
  GraphNode,
  LevelFeature,
  NodeQuery,
  OperationResult,
  Page,
  RowCommand,
} from "../storage/index.js";
import type { SessionClient } from "../txn/index.js";
import type { Admission } from "./admission.js";
import type { AuditLog } from "./auth/audit-log.js";
import type { Authenticator } from "./auth/authentication.js";
import type { Principal } from "./auth/principal.js";
import type { ServiceLimits } from "./limits.js";
import type { RequestMemory } from "./memory/request-memory.js";
import type { CheckName, CheckResult } from "./monitoring/health-checks.js";
import type { HistoryEntry } from "./monitoring/history.js";
import type { UserTransaction, UserTransactionOptions } from "./users/user-transaction.js";

export interface WriteOptions {
  /** The idempotency key: 1 to 128 printable ASCII characters. */
  readonly requestId?: string | undefined;
  /**
   * True if the operations were produced by a query. A retry with the same request id then counts
   * as the same request, even if running the query again produces different operations.
   */
  readonly isQuery?: boolean | undefined;
  readonly timeoutMs?: number | undefined;
  /** Minimum durability before acknowledgement. See the replicator's `WriteOptions`. */
  readonly durability?: Durability | undefined;
  /** Aborts the wait, but not the write. */
  readonly signal?: AbortSignal | undefined;
  /** The caller does not read the operations' results, so the list may be empty. */
  readonly omitsResults?: boolean | undefined;
  /** The locks and the read set of a transaction's commit, which the leader checks. */
  readonly claim?: JsonValue | undefined;
  /** Set by a front end for a write outside a transaction. It is listed while it waits for a lock. */
  readonly client?: SessionClient | undefined;
}

export type RowWriteOptions = Pick<WriteOptions, "timeoutMs" | "signal" | "claim">;

export interface WriteResult {
  /** One result per operation, in order. */
  readonly results: readonly OperationResult[];
  readonly receipt: Receipt;
  readonly bookmark: string;
}

export interface ReadOptions {
  /** The read consistency level, such as `ONE` or `QUORUM`. Defaults to the configured level. */
  readonly level?: ReadLevel | undefined;
  /**
   * A bookmark: an opaque token for a log position, returned by an earlier read or write. The read
   * is served at or after that position.
   */
  readonly after?: string | undefined;
  readonly maxLagEntries?: number | undefined;
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface ReadResult<T> {
  readonly value: T;
  /** The bookmark of this read. Pass it to a later read on any node for monotonic reads. */
  readonly bookmark: string;
}

export interface ChangesRequest {
  /**
   * The log position after which the change stream resumes. A log index without a term is accepted
   * only if the store was never restored from a backup, because indexes can repeat after a restore.
   */
  readonly after: LogIndex | Bookmark;
  readonly follow: boolean;
  readonly signal: AbortSignal;
}

/**
 * An event for `onEvent` listeners: a replicator event, a change in lag, or a newly detected
 * conflict between regions. Of a large burst of conflicts, only the latest are reported.
 */
export type ServiceEvent =
  | ReplicatorEvent
  | {
      readonly kind: "conflict";
      readonly conflict: ConflictNotice["kind"];
      readonly id: string;
      /**
       * The key of the conflicting entity: `n:` for a node or `e:` for an edge, followed by the id.
       */
      readonly key: string;
      readonly field: string;
      readonly at: number;
    }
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
  /**
   * The digest shards (hash partitions of the data) whose local rows do not match the incremental
   * digest.
   */
  readonly differing: readonly number[];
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

/** Handlers of the admin commands that the replicator does not execute. */
export type AdminActions = {
  readonly [action in AdminAction]?: (args: {
    readonly [name: string]: JsonValue;
  }) => Awaitable<JsonValue>;
};

/**
 * The operations of a node, shared by all front ends. Calls may be concurrent. All errors are
 * `ReplicationError`s, and any method may throw `OVERLOADED` or `SHUTTING_DOWN` in addition to the
 * codes it lists.
 */
export interface Service {
  readonly admission: Admission;
  readonly audit: AuditLog;
  readonly authenticator: Authenticator;
  readonly limits: ServiceLimits;
  /** Undefined if the node has no memory budget. */
  readonly memory: RequestMemory | undefined;
  readonly nodeId: string;

  /** Returns the bookmark of a write, a read or a change of this node. */
  bookmark(position: Position): string;

  /**
   * Validates the operations and replicates them as one atomic command.
   * @param operations - unvalidated client input; not read after the call returns its promise
   * @throws ReplicationError `INVALID`, naming the field; the errors of `Replicator.apply`; and the
   * state machine's rejections: `NOT_FOUND`, `CONFLICT`, `VERSION_MISMATCH`
   */
  write(operations: unknown, options?: WriteOptions): Promise<WriteResult>;

  /** Commits a write set that the query layer has validated and encoded. Needs format level 8. */
  writeCreations(batch: CreationBatch, options: RowWriteOptions): Promise<Receipt>;

  /**
   * Atomically changes rows of SQL tables. The command must come from the SQL layer, never directly
   * from a client.
   * @throws ReplicationError `INVALID` if the cluster's format level (the version of the rules by
   * which log entries are applied) predates tables; `VERSION_MISMATCH` if a row fails optimistic
   * concurrency validation; the errors of `Replicator.apply`
   */
  writeRows(command: RowCommand, options?: RowWriteOptions): Promise<Receipt>;

  /**
   * Begins a transaction that lists or changes users.
   * @param actor - undefined for the embedding program
   */
  beginUsers(actor: Principal | undefined, options?: UserTransactionOptions): UserTransaction;
  /** Starts to apply user changes from other nodes to open connections. Call once. */
  watchUsers(): void;

  /**
   * Whether the current format level allows the feature. `nornicctl upgrade finish` raises the
   * level.
   */
  allows(feature: LevelFeature): Promise<boolean>;
  /**
   * In a new cluster, waits for the automatic upgrade of the format level.
   * @throws ReplicationError `INVALID` if the level predates tables
   */
  requireTables(signal?: AbortSignal): Promise<void>;

  getNode(id: string, options?: ReadOptions): Promise<ReadResult<GraphNode | undefined>>;
  getEdge(id: string, options?: ReadOptions): Promise<ReadResult<GraphEdge | undefined>>;
  findNodes(query: NodeQuery, options?: ReadOptions): Promise<ReadResult<Page<GraphNode>>>;
  findEdges(query: EdgeQuery, options?: ReadOptions): Promise<ReadResult<Page<GraphEdge>>>;
  counts(options?: ReadOptions): Promise<ReadResult<GraphCounts>>;
  indexes(
    options?: ReadOptions,
  ): Promise<ReadResult<readonly { readonly label: string; readonly property: string }[]>>;

  /**
   * Opens a change stream, which yields batches in order and without duplicates. To resume, pass
   * the last change received as `after`.
   * @throws ReplicationError `COMPACTED` if later changes are no longer retained, or the position
   * was undone by a restore or failover
   */
  changes(request: ChangesRequest): Promise<AsyncIterable<readonly Change[]>>;
  /** @returns a function that unsubscribes */
  onEvent(listener: (event: ServiceEvent) => void): () => void;

  health(): Promise<Health>;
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
   * @throws ReplicationError `CONFLICT` if the storage cannot recompute its digest, or if writes
   * interrupted every attempt
   */
  verify(): Promise<VerifyReport>;
  /** The progress of the running verification, or the result of the last one. */
  verification(): Promise<VerificationState>;
  /** Opens a consistent snapshot. The caller must close it. */
  snapshot(): Promise<SnapshotReader>;
  /** @throws ReplicationError `CONFLICT` if the replication mode does not support the command */
  administer(action: AdminAction, args: { readonly [name: string]: JsonValue }): Promise<JsonValue>;

  /** Refuses new requests and ends streams. Requests in flight continue. Idempotent. */
  close(): void;
}

/** The operations that do not depend on the kind of state machine. */
export type AdminService = Pick<
  Service,
  | "admission"
  | "audit"
  | "authenticator"
  | "limits"
  | "memory"
  | "nodeId"
  | "onEvent"
  | "health"
  | "clusterHealth"
  | "checks"
  | "refreshMetrics"
  | "history"
  | "failovers"
  | "walPosition"
  | "verify"
  | "verification"
  | "snapshot"
  | "administer"
  | "close"
>;
