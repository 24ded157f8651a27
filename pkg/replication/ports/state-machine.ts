import type { Awaitable, JsonValue, LogIndex, Position } from "../../base/index.ts";
import type { Method, Result } from "../../base/methods.ts";
import type { ApplicationError, ErrorCode } from "../errors.ts";
import type { ComparableContent } from "./content.ts";
import type { Entry } from "./entry.ts";
import type { FormatInfo } from "./format-level.ts";
import type { RegionLog } from "./regions.ts";
import type { SnapshotReader } from "./snapshot-reader.ts";
import type { StateKindDescriptor } from "./state-kind.ts";

/** The result of one command. A rejection is also a result, and is identical on every node. */
export type ApplyResult = {
  readonly index: LogIndex;
  /** True if the request id had already been applied and this is the cached result. */
  readonly replayed: boolean;
} & (
  | { readonly ok: true; readonly value: JsonValue }
  | {
      readonly ok: false;
      readonly code: ErrorCode;
      readonly message: string;
      /**
       * Set with error code `COMMIT_UNKNOWN` if the command is known to have been applied and only
       * its result is unavailable.
       */
      readonly applied?: true;
      /** With `applied`: an earlier entry applied it. `replayed` would make clients resubmit it. */
      readonly cached?: true;
      /** Become the fields of these names in the caller's `ReplicationError`. */
      readonly rejection?: ApplicationError;
      readonly exception?: ApplicationError;
    }
);

/**
 * Checksums of all replicated data at exactly `position`, for comparing replicas. Keys are hashed
 * into 1,024 partitions (shards), each with its own checksum.
 */
export interface Digest {
  readonly position: Position;
  /** One checksum per shard, each an integer from 0 to 2^48 - 1. */
  readonly shards: readonly number[];
  /** A shard that hashes results and no state. Replicas that differ only in it get a warning. */
  readonly resultsShard?: number | undefined;
  /** How long computing a digest occupies the thread. Periodic verification waits 100 times as long. */
  readonly costMs?: number | undefined;
}

/** The size of a state's files before and after `reclaimSpace`. */
export interface ReclaimedSpace {
  readonly beforeBytes: number;
  readonly afterBytes: number;
}

export type { SnapshotReader };

/** The part of the log that `replayDigest` may use. */
export interface ReplayRange {
  /** The first entry in the log. */
  readonly firstIndex: LogIndex;
  /** The last entry at which the replicas were found equal. */
  readonly verifiedIndex: number;
  readonly upTo: LogIndex;
}

/** The next entry that the replay needs, or its checksums; undefined if it is impossible. */
export type ReplayResult =
  LogIndex | { readonly shards: readonly number[]; readonly isConclusive: boolean } | undefined;

/**
 * The replicated state machine. Applying must be deterministic: it reads no clock, randomness or
 * environment, and produces the same state and results on every node.
 *
 * Calls are serialized, except that `snapshot` and `digest` may run during `applyBatch`, and up to
 * `applyAheadMax` calls of `applyBatch` may be in flight.
 */
export interface StateMachine {
  /**
   * Maximum number of pipelined `applyBatch` calls; defaults to 1. They take effect in call order.
   * Once one throws `STORAGE_FULL`, so do those queued behind it.
   */
  readonly applyAheadMax?: number;
  /**
   * How replication interprets commands. `graph`, the default, loads the rules of the built-in
   * stores: locks, deletes on a full disk, and version checks of replayed writes. With `none`,
   * commands are opaque and no database code is loaded.
   */
  readonly commandRules?: "graph" | "none" | undefined;
  /**
   * Declares the name, files and command rules of the state. It takes precedence over `commandRules`.
   * The graph's stores declare `graph`, as does a wrapper that passes all their members on.
   */
  readonly stateKind?: StateKindDescriptor | "graph" | undefined;
  /**
   * Record-level access for comparing and repairing replicas. If undefined, replicas are compared
   * only by their shard checksums (`digest`).
   */
  readonly content?: ComparableContent | undefined;
  /**
   * Why the stored state is unreadable; undefined if it is readable. Cleared when `restore`
   * installs a snapshot.
   */
  readonly lost?: string | undefined;
  /**
   * The multi-region change log. Undefined if the state machine does not support multi-region
   * replication.
   */
  readonly regions?: RegionLog | undefined;
  /**
   * Returns the format level: the version of the rules by which commands are applied. Log entries
   * of kind `level` raise it. If the method or its result is undefined, the state machine is
   * unversioned and those entries only advance the applied position.
   */
  format?(): Awaitable<FormatInfo | undefined>;
  /**
   * Applies committed entries in order, starting at the applied index + 1. Kinds other than
   * `command` and `level` only advance the position. Effects and position change atomically. On
   * return the effects are readable but not yet durable.
   * @param reportProgress - call it during a long operation, or the node counts as stalled after
   * `NORNICDB_CLUSTER_APPLY_TIMEOUT`. A replicator always passes it.
   * @returns one result for each entry that carries a command, in order
   * @throws StateMachineError `STORAGE_FULL` if none of the batch was applied. The position may
   * have rolled back, so the caller waits and resumes from `getWALPosition`. Any other error is
   * fatal.
   */
  applyBatch(
    entries: readonly Entry[],
    reportProgress?: () => void,
  ): Awaitable<readonly ApplyResult[]>;
  /** The position of the last applied entry; after a crash, of the last one that survived. */
  getWALPosition(): Awaitable<Position>;
  /** The last entry whose effects survive a power loss. The log may be compacted up to it. */
  durablePosition(): Awaitable<Position>;
  /** Makes all applied entries durable. */
  flush(): Awaitable<Position>;
  /**
   * The timestamp of the last applied command, or 0; it must be part of snapshots. With this method
   * the leader assigns the timestamps, and they never decrease.
   */
  lastTimestampMs?(): Awaitable<number | undefined>;
  /** Free space inside the state machine's files, which new data uses first. Defaults to 0. */
  reusableBytes?(): Awaitable<number>;
  /**
   * Returns that space to the file system, for `nornicctl reclaim`. It may be called during
   * `applyBatch`, and must not change the state.
   */
  reclaimSpace?(): Awaitable<ReclaimedSpace | undefined>;
  /**
   * Internal to `defineStateMachine`: discards the partial change of a command that threw.
   * @param entries - the log from the index that the previous call returned
   * @param undone - begins a rebuild without this entry, which was executed and then aborted
   * @returns the next entry that it needs; undefined once the state is complete
   */
  rebuildAfterException?(
    entries?: readonly Entry[],
    undone?: LogIndex,
  ): Awaitable<LogIndex | undefined>;
  /**
   * Internal to `defineStateMachine`: computes the digest of a second state, which it builds from a
   * verified snapshot and the log.
   * @param entries - the log from the index that the previous call returned. Omitted, it begins a
   * replay; empty, it ends one.
   */
  replayDigest?(range: ReplayRange, entries?: readonly Entry[]): Awaitable<ReplayResult>;
  digest(): Awaitable<Digest>;
  /** Discards a cached digest. Called before a full verification. */
  invalidateDigest?(): Awaitable<void>;
  /**
   * True if `digest` reads all data. Verification then uses only `content`, for which apply does not
   * pause. Defaults to false.
   */
  digestScans?(): Awaitable<boolean>;
  snapshot(): Promise<SnapshotReader>;
  /**
   * Atomically replaces the state with a snapshot: after a crash it is either the old state or the
   * new one. `chunks` is the output of `SnapshotReader.chunks`.
   * @param expected - `SnapshotReader.position` of the sender. The snapshot is rejected if the
   * returned position differs.
   */
  restore(chunks: AsyncIterable<Uint8Array>, expected?: Position): Promise<Position>;
  /** Closes the state machine. Idempotent. */
  close(): Awaitable<void>;
}

export type StateMachineMethod = Method<Required<StateMachine>>;

/**
 * The result of each optional method for a state machine that lacks it. Decorators and proxies have
 * every method, so a caller tests the result, not the presence of the method.
 */
export const OPTIONAL_METHODS: {
  readonly [Name in Exclude<StateMachineMethod, Method<StateMachine>>]: Result<
    Required<StateMachine>,
    Name
  >;
} = {
  digestScans: false,
  format: undefined,
  invalidateDigest: undefined,
  lastTimestampMs: undefined,
  rebuildAfterException: undefined,
  reclaimSpace: undefined,
  replayDigest: undefined,
  reusableBytes: 0,
};

export class StateMachineError extends Error {
  /** `STORAGE_DAMAGED` means that stored data is corrupt. */
  readonly code: "STORAGE_FULL" | "STORAGE_FAILED" | "STORAGE_DAMAGED" | "SNAPSHOT_INVALID";
  override readonly name = "StateMachineError";
  constructor(
    code: "STORAGE_FULL" | "STORAGE_FAILED" | "STORAGE_DAMAGED" | "SNAPSHOT_INVALID",
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
    this.code = code;
  }
}
