/**
 * Messages between a node's transactions and the leader's coordinator. They travel between nodes
 * as JSON, so their field names are a format (level 4).
 */

import type { Lock, LockMode, LockSet } from "./locks/lock-modes.ts";

/** The snapshot index of a request that has read nothing. */
export const NO_SNAPSHOT = Number.MAX_SAFE_INTEGER;

export interface OwnerName {
  /** Identifies the node's process, and with it the lease. It is new after each restart. */
  readonly lease: string;
  /** Unique within the lease. */
  readonly owner: number;
  /** The term in which the owner's locks were granted; absent if it holds none. */
  readonly term?: number | undefined;
}

/** Locks to acquire for a statement that has read the state at log index `snapshot`. */
export interface LockClaim extends OwnerName {
  readonly session: number;
  readonly statement: number;
  readonly locks: LockSet;
  readonly snapshot: number;
}

export interface AcquireRequest extends LockClaim {
  readonly op: "acquire";
  /** The session's id in the registry of its node. */
  readonly label: string;
  /** Respond with `busy` instead of waiting. */
  readonly noWait?: boolean | undefined;
  /** The unavailable keys that a `busy` response lists, for `SKIP LOCKED`. */
  readonly report?: { readonly mode: LockMode; readonly prefixes: readonly string[] } | undefined;
  /** A session of an earlier term may still hold these locks until its lease ends. */
  readonly isAdvisory?: boolean | undefined;
}

export type CoordinatorRequest =
  | AcquireRequest
  | (OwnerName & { readonly op: "release"; readonly fromStatement: number })
  | (OwnerName & { readonly op: "unlock"; readonly lock: Lock })
  /** The owners up to `lastOwner` that are not listed have ended. */
  | {
      readonly op: "renew";
      readonly lease: string;
      readonly owners: readonly number[];
      readonly lastOwner: number;
    }
  | { readonly op: "waits" };

/**
 * How the newly locked keys changed after the statement's snapshot:
 * - `none`: not at all, so the statement's result stands.
 * - `locked`: a transaction that held a conflicting lock committed, without writing the key.
 * - `written`: a log entry writes one of them.
 * - `unknown`: the leader's history does not reach back to the snapshot.
 */
export type Change = "none" | "locked" | "written" | "unknown";

export interface Grant {
  readonly kind: "granted";
  readonly term: number;
  /** The log index that the holder's node must apply before it reads under these locks. */
  readonly index: number;
  readonly change: Change;
}

export interface LockWait {
  readonly label: string;
  readonly blockers: readonly string[];
}

export type CoordinatorResponse =
  | Grant
  | { readonly kind: "busy"; readonly keys: readonly string[] }
  | { readonly kind: "later"; readonly retryAfterMs: number }
  | { readonly kind: "done" | "deadlock" | "canceled" | "lost" }
  | { readonly kind: "renewed"; readonly term: number; readonly owners: readonly number[] }
  | { readonly kind: "waits"; readonly waits: readonly LockWait[] };

/** Accompanies a transaction's commit to the leader, which checks it and appends the entry in one step. */
export interface CommitClaim extends LockClaim {
  /** The read set of a serializable transaction, and the log index at which it was read. */
  readonly reads?: { readonly keys: readonly string[]; readonly snapshot: number } | undefined;
}

/** The claim of a write that takes no locks, but must not pass a held one. */
export const UNLOCKED_CLAIM = 0;

/**
 * Why the leader did not append a write. `contended`: a lock is held by another session, or its key
 * has changed; the writer must acquire its locks with a request that can wait.
 */
export type Verdict = "contended" | "lost" | "serialization";
