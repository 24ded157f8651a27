import type { JsonValue, LogIndex, NodeId, Position, Term } from "../base/index.ts";
import type { Command } from "./command.ts";
import type { Health } from "./health-types.ts";
import { MODES, type Mode } from "./mode-names.ts";
import type { WriteRouting } from "./write-routing.ts";

/**
 * A replicated state machine in any replication mode. Calls may be concurrent, and one caller's
 * writes are applied in call order.
 */
export interface Replicator extends AsyncDisposable {
  /** Recovers the log, replays it into the state machine, and starts serving. Call once. */
  start(): Promise<void>;
  /**
   * Replicates one command and waits until the mode acknowledges it.
   * @returns the write's log position, durability and result
   * @throws ReplicationError with `outcome` `not_applied` (the write had no effect), or `unknown`
   * (`COMMIT_UNKNOWN`: it may still take effect, so retry only with the same request id)
   */
  apply(command: Command, options?: WriteOptions): Promise<Receipt>;
  /**
   * Replicates several commands in order. Each is a separate entry that succeeds or fails
   * independently. For atomicity, use one `batchWrite` command.
   */
  applyBatch(
    commands: readonly Command[],
    options?: WriteOptions,
  ): Promise<readonly PromiseSettledResult<Receipt>[]>;
  /**
   * Read barrier: resolves when this node may serve a read at `level`.
   * @returns the minimum position that the read must see
   */
  read(level: ReadLevel, options?: ReadOptions): Promise<Position>;
  /**
   * Returns the `timeline` for a bookmark of a receipt or read of this node; undefined if it is not
   * known, or before an upgrade is finished.
   */
  timelineOf?(position: Position): string | undefined;
  isLeader(): boolean;
  leaderAddr(): string | null;
  leaderId(): NodeId | null;
  health(): Promise<Health>;
  waitForLeader(timeoutMs: number): Promise<NodeId>;
  mode(): Mode;
  nodeId(): NodeId;
  /** @returns a function that removes the listener */
  onEvent(listener: (event: ReplicatorEvent) => void): () => void;
  /** Refuses new writes, drains in-flight ones, flushes and closes. Idempotent. */
  shutdown(): Promise<void>;
}

export { MODES, type Mode };

export const DURABILITIES = ["local", "received", "persisted", "quorum", "region"] as const;
/** How far a write has been replicated when it is acknowledged. */
export type Durability = (typeof DURABILITIES)[number];

export interface Receipt {
  /** The log entry of the write or, if `replayed`, of the retry. */
  readonly index: LogIndex;
  readonly term: Term;
  readonly durability: Durability;
  /** True if the request id had already been applied and this is the cached result. */
  readonly replayed: boolean;
  /** The state machine's result. */
  readonly result: JsonValue;
}

export interface ApplyOptions {
  /** Timeout in milliseconds from this call. Defaults to the mode's commit timeout. */
  readonly timeoutMs?: number | undefined;
  /** Aborts the wait but not the write. The call then rejects with `COMMIT_UNKNOWN`. */
  readonly signal?: AbortSignal | undefined;
}

export interface WriteOptions extends ApplyOptions {
  /**
   * The idempotency key: 1 to 128 printable ASCII characters. A write is applied once per id, and a
   * retry receives the first result. Generated if missing.
   */
  readonly requestId?: string | undefined;
  /**
   * Minimum durability before the write is acknowledged. A level below the mode's own has no
   * effect. The highest level is `local` for `standalone`, `persisted` for `ha_standby`, `quorum`
   * for `raft`, and `region` (stored in a second region) for `multi_region`. A higher one fails
   * with `INVALID`, and one that needs an absent standby fails with `NO_STANDBY`.
   */
  readonly durability?: Durability | undefined;
  /**
   * Fences the write: it fails with `NOT_LEADER` unless this node is the leader of this term. It is
   * never forwarded, so it cannot follow a write of a later leader.
   */
  readonly term?: number | undefined;
  /** @internal The transaction layer's locks and read set, which the leader checks. It is not logged. */
  readonly claim?: JsonValue | undefined;
  /** @internal How replication orders and admits the write. It is not logged. */
  readonly routing?: WriteRouting | undefined;
  /** @internal If `requestId` is the hash of a key: `idCreatedMs` of that key. */
  readonly keyCreatedMs?: number | undefined;
}

export const READ_LEVELS = ["ONE", "LEADER", "QUORUM", "LOCAL_ONE", "LOCAL_QUORUM", "ALL"] as const;
export type ReadLevel = (typeof READ_LEVELS)[number];

/** Whether a read at this level needs no other node, and may therefore be stale. */
export const isLocalLevel = (level: ReadLevel): boolean => level === "ONE" || level === "LOCAL_ONE";

/** A log position, with the id of the timeline that wrote it if that is known. */
export interface Bookmark extends Position {
  /** A read is rejected if this node has another entry at that position. */
  readonly timeline?: string | undefined;
  /** @internal The client's earlier bookmarks, which are checked but not waited for. */
  readonly others?: readonly Bookmark[] | undefined;
}

export interface ReadOptions extends ApplyOptions {
  /** The read waits until this log position is applied, for example to see an earlier write. */
  readonly after?: Bookmark | undefined;
  /**
   * Only for read level `ONE`, a local read that may be stale: the read fails with `LAGGING` if
   * this node lags by more than this many entries.
   */
  readonly maxLagEntries?: number | undefined;
  /**
   * The key of a single-record read, such as `n:ID` for a graph node. On the leader, the read waits
   * for uncommitted writes of that key.
   */
  readonly key?: string | undefined;
  /** @internal Implied for every read without a `key`. */
  readonly ignoresUncommitted?: boolean | undefined;
  /** @internal The read also waits for every write that was acknowledged through this node. */
  readonly seesOwnWrites?: boolean | undefined;
}

/**
 * A bookmark in any form: a receipt, position or event; a log index; a bookmark string, or a result
 * that has one; or a list of these, which stands for its latest.
 */
export type AnyBookmark =
  Bookmark | number | string | { readonly bookmark: string } | readonly AnyBookmark[];

/** The options of a read, for every kind of state. */
export interface StateReadOptions extends Pick<ReadOptions, "maxLagEntries" | "timeoutMs"> {
  /**
   * The read consistency level. Without it, `NORNICDB_CLUSTER_READ_CONSISTENCY` applies, and the
   * read also sees every write that this node has acknowledged.
   */
  readonly level?: ReadLevel | undefined;
  /** The read waits until this node has applied that position. */
  readonly after?: AnyBookmark | undefined;
  /** Aborts the wait. The call then rejects with `LAGGING`. */
  readonly signal?: AbortSignal | undefined;
}

export type BarrierOptions = StateReadOptions & Omit<ReadOptions, "after">;

export type ReplicatorEvent =
  | { readonly kind: "role"; readonly role: string; readonly term: Term; readonly at: number }
  | {
      readonly kind: "leader";
      readonly leaderId: NodeId | null;
      readonly term: Term;
      readonly at: number;
    }
  /**
   * This node's cluster membership changed. During joint consensus, `outgoing` lists the voters of
   * the old configuration.
   */
  | {
      readonly kind: "members";
      readonly voters: readonly string[];
      readonly outgoing: readonly string[];
      readonly learners: readonly string[];
      readonly term: Term;
      readonly at: number;
    }
  | {
      readonly kind: "state";
      readonly state: Health["state"];
      readonly reason: string | null;
      readonly at: number;
    };
