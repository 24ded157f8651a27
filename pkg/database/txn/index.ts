/**
 * The transaction layer: one life cycle for Cypher, SQL and the library.
 *
 * Algorithm: strict two-phase locking for writes, with one lock manager at the leader, and
 * optimistic validation of read sets for SERIALIZABLE. A statement runs on a snapshot of its own
 * node, then requests the locks that it turned out to need. If one of their keys changed after the
 * snapshot, the statement runs again under the locks.
 *
 * Invariants:
 * - Locks belong to a term and an owner. A commit is appended only while its locks are held, and
 *   they then stay with the log entry until it is applied.
 * - Read sets are validated in log order, against every earlier entry, applied or not.
 * - Version checks in the entry remain, for writers that take no locks.
 *
 * Path of a request: `Session.begin` returns a `Transaction`, whose `execute` runs a statement.
 * `LockOwner` sends lock requests through the replicator to the leader's `LeaderGate`, which runs a
 * `Coordinator` and its `LockManager` on the replication thread. A commit is an ordinary write with
 * a claim, which the gate checks as it appends the entry.
 */

export type { ListedActivity, Listing, SessionClient, SignalListener, Viewer } from "./activity.ts";
export { STORAGE_COMMAND_RULES } from "./coordinator/command-rules.ts";
export { graphFootprint } from "./coordinator/graph-footprint.ts";
export { keyspaceKey } from "./coordinator/row-footprint.ts";
export { CANCEL, type CancelReason, TransactionError } from "./errors.ts";
export { TXN_LIMITS } from "./limits.ts";
export type { Lock, LockMode, LockSet } from "./locks/lock-modes.ts";
export type { Propose } from "./locks/lock-service.ts";
export { TransactionManager } from "./manager.ts";
export { NO_SNAPSHOT } from "./protocol.ts";
export { describeUnavailable, type Registry } from "./registry.ts";
export { nodeOfSession } from "./remote-sessions.ts";
export type { Session, TerminateReason } from "./session.ts";
export type {
  Attempt,
  Execution,
  Statement,
  Transaction,
} from "./transaction.ts";
