/**
 * Per-follower replication progress (probe, replicate, snapshot) with an in-flight window, as in
 * etcd, and the run-length encoded terms of a log. Shared by Raft and primary/standby replication.
 *
 * The protocol requests an append, the I/O layer reports it as sent, and the follower then
 * acknowledges or rejects it. A follower's match index is always below its next index.
 */

export { CatchUp, type ReplicaPosition } from "./catch-up.ts";
export { CommitTimes } from "./commit-times.ts";
export { lagBytes } from "./lag-bytes.ts";
export {
  appended,
  compacted,
  firstOfTerm,
  type LogTerms,
  lastPosition,
  lastUpToTerm,
  type TermRun,
  termAt,
  truncated,
} from "./log-terms.ts";
export {
  assertProgress,
  createProgress,
  maySend,
  onAcknowledged,
  onDisconnected,
  onHeartbeatAcknowledged,
  onRejected,
  onSendRequested,
  onSent,
  onTruncated,
  type Progress,
  toProbe,
  toSnapshot,
  type WindowLimits,
} from "./progress.ts";
