export { CatchUp, type ReplicaPosition } from "./catch-up.js";
export { lagBytes } from "./lag-bytes.js";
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
} from "./log-terms.js";
export {
  assertProgress,
  createProgress,
  type Inflight,
  maySend,
  onAcknowledged,
  onAsked,
  onRejected,
  onRoundAnswered,
  onSent,
  onTruncated,
  type Progress,
  toProbe,
  toSnapshot,
  type WindowLimits,
} from "./progress.js";
