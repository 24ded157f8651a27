import type { AdminService } from "../../admin/admin-api.ts";
import type { Principal } from "../../admin/auth/principal.ts";
import type { Awaitable, JsonValue, LogIndex, Position } from "../../base/index.ts";
import type { Bookmark, Durability, ReadLevel, Receipt } from "../../replication/index.ts";
import type { AdminAction } from "../../replication/requests.ts";
import type { CreationBatch } from "../../storage/graph/creation-batch.ts";
import type {
  Change,
  EdgeQuery,
  GraphCounts,
  GraphEdge,
  GraphNode,
  NodeQuery,
  Operation,
  OperationResult,
  Page,
  RowCommand,
} from "../../storage/index.ts";
import type { SessionClient } from "../txn/index.ts";
import type { ConflictStatements } from "./conflict-statements.ts";
import type { ChangeEncoding, EncodedBatch } from "./shared-batches.ts";
import type { UserTransaction, UserTransactionOptions } from "./users/user-transaction.ts";

export interface WriteOptions {
  /** The idempotency key: 1 to 128 printable ASCII characters. */
  readonly requestId?: string | undefined;
  /**
   * True if the operations were produced by a query. A retry with the same request id then counts
   * as the same request, even if running the query again produces different operations.
   * @internal
   */
  readonly isQuery?: boolean | undefined;
  readonly timeoutMs?: number | undefined;
  /** Minimum durability before acknowledgement. See the replicator's `WriteOptions`. */
  readonly durability?: Durability | undefined;
  /** The write fails with `NOT_LEADER` unless this node is the leader of this term. */
  readonly term?: number | undefined;
  /** Aborts the wait, but not the write. */
  readonly signal?: AbortSignal | undefined;
  /** @internal The caller does not read the operations' results, so the list may be empty. */
  readonly omitsResults?: boolean | undefined;
  /** @internal The locks and the read set of a transaction's commit, which the leader checks. */
  readonly claim?: JsonValue | undefined;
  /** @internal The client of a write outside a transaction, listed during a lock wait. */
  readonly client?: SessionClient | undefined;
  /** @internal The writes with this option are applied in call order. */
  readonly isOrdered?: boolean | undefined;
  /** @internal The values come from JSON without types, so unchanged ones keep their stored type. */
  readonly isReadable?: boolean | undefined;
  /** @internal The values come from JavaScript, where 1.0 is 1, so unchanged floats keep their type. */
  readonly keepsFloats?: boolean | undefined;
}

export interface RowWriteOptions
  extends Pick<WriteOptions, "timeoutMs" | "signal" | "durability" | "term"> {
  /** @internal As in `WriteOptions`. */
  readonly claim?: JsonValue | undefined;
}

export interface WriteResult {
  /** One result per operation, in order. */
  readonly results: readonly OperationResult[];
  readonly receipt: Receipt;
  readonly bookmark: string;
}

export interface ReadOptions {
  /** The read consistency level, such as `ONE` or `QUORUM`. Defaults to the configured level. */
  readonly level?: ReadLevel | undefined;
  /** A bookmark. The read is served at or after its position. */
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
   * The log position after which the change stream resumes; 0 for all retained changes. An index
   * without a term is accepted only if the store was never restored, because indexes can then repeat.
   */
  readonly after: LogIndex | Bookmark;
  /** Wait for new changes at the end of the log instead of ending the stream. */
  readonly follow: boolean;
  readonly signal: AbortSignal;
}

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
export interface Service extends AdminService {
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

  /** Makes each later `write` wait for the promise that `guard` returns for it, if any. */
  guardWrites(guard: (operations: readonly Operation[]) => Promise<void> | undefined): void;

  /**
   * Atomically changes rows of SQL tables. The command must come from the SQL layer, never directly
   * from a client.
   * @throws ReplicationError `INVALID` if the cluster's format level predates tables;
   * `VERSION_MISMATCH` if a row fails optimistic concurrency validation; the errors of
   * `Replicator.apply`
   */
  writeRows(command: RowCommand, options?: RowWriteOptions): Promise<Receipt>;

  /**
   * Begins a transaction that lists or changes users.
   * @param actor - undefined for the embedding program
   */
  beginUsers(actor: Principal | undefined, options?: UserTransactionOptions): UserTransaction;
  /** Starts to apply user changes from other nodes to open connections. Call once. */
  watchUsers(): void;

  readonly conflicts: Pick<ConflictStatements, "list" | "prepare">;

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

  /** The same for a remote client. Streams share their batches, within the memory budget. */
  encodedChanges(
    request: ChangesRequest,
    encoding: ChangeEncoding,
  ): Promise<AsyncIterable<EncodedBatch>>;
}
