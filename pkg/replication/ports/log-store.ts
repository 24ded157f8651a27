import type { LogIndex, NodeId, Position, Term } from "../../base/index.ts";
import type { Entry } from "./entry.ts";

/**
 * The state that a node must persist. In mode `ha_standby`, `epoch` increases with each new
 * primary, so that nodes can reject a former one. `votedFor` is cleared only when `term` increases.
 * None of the numbers ever decreases.
 */
export interface HardState {
  readonly term: Term;
  readonly votedFor: NodeId | null;
  readonly commit: LogIndex;
  readonly epoch: number;
}

/**
 * A summary of a log without its entries: where each term starts and where the membership changes.
 */
export interface LogOutline {
  /** The first index of each term, starting at `firstIndex`, in ascending order. */
  readonly terms: readonly { readonly first: LogIndex; readonly term: Term }[];
  /** The indexes of the `config` entries, in ascending order. */
  readonly configs: readonly LogIndex[];
}

/**
 * The write-ahead log and hard state of one node, for a single caller on one thread. `append`,
 * `saveHardState` and `truncateSuffix` are visible to readers immediately and become durable, in
 * call order, with the next `sync`.
 *
 * Any write failure other than `LOG_FULL` is fatal: the log accepts nothing more and the process
 * must exit. A failed sync is never retried.
 */
export interface LogStore {
  /** Index of the oldest retained entry, or `last.index + 1` if the log is empty. */
  readonly firstIndex: LogIndex;
  /**
   * Index and term of the last compacted entry, just before `firstIndex`. Both are 0 if nothing was
   * compacted.
   */
  readonly base: Position;
  readonly last: Position;
  /** Entries up to this index survive a power loss. */
  readonly durableIndex: LogIndex;
  readonly hardState: HardState;
  /** Bytes of all segments on disk. */
  readonly sizeBytes: number;
  /** Bytes on disk of the entries after `index`, overestimated by at most 64 KiB. */
  bytesAfter(index: number): number;

  /**
   * Appends entries. The first index must be `last.index + 1`, and terms must not decrease.
   * @throws LogError `LOG_FULL` if the disk is full; nothing was appended and the log stays usable
   */
  append(entries: readonly Entry[]): void;
  saveHardState(state: HardState): void;
  /**
   * Optional optimization: saves the hard state and appends the entries in one disk write if only
   * the commit index changed, and separately otherwise. The commit index in `state` must be below
   * the first new entry.
   * @throws LogError `LOG_FULL` if the disk is full and no entry was appended. The caller must then
   * read `hardState` to learn whether `state` was saved. Even if it was not, a restart may recover
   * the new commit index.
   */
  extend?(state: HardState, entries: readonly Entry[]): void;
  /**
   * Resolves when all earlier calls are durable. Concurrent calls share one `fdatasync` (group
   * commit).
   * @returns the last durable index
   */
  sync(): Promise<LogIndex>;
  /** Removes the entries from `from` on. Asserts that `from` is above the commit index. */
  truncateSuffix(from: LogIndex): void;
  /**
   * Removes whole segments up to `upTo`; entries that share a segment with later ones stay. `upTo`
   * must be durable in the state machine.
   */
  truncatePrefix(upTo: LogIndex): Promise<void>;
  /** Starts a new segment, so that all earlier entries can be compacted. */
  beginSegment?(): Promise<void>;
  /**
   * Empties the log and sets its base, after a snapshot install.
   * @param commit - the new commit index, if the snapshot replaces entries that this node
   * considered committed. By default the commit index is kept, even if it is beyond the snapshot.
   */
  reset(base: Position, commit?: LogIndex): Promise<void>;
  /** @returns the term of the entry, also for `base.index`; undefined outside the log */
  termAt(index: LogIndex): Term | undefined;
  outline(): LogOutline;
  /**
   * Reads from `from` through `to`, stopping at the end of the log or at `bytesMax` of payload.
   * Returns at least one entry if any exists.
   * @throws LogError `COMPACTED` if `from` is below `firstIndex`, `LOG_DAMAGED` on corruption
   */
  read(from: LogIndex, to: LogIndex, bytesMax: number): Entry[];
  /** Syncs and closes. Idempotent. */
  close(): Promise<void>;
}
