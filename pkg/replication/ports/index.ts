/**
 * The interfaces between replication and its environment: log store, state machine, transport and
 * arbiter. Each documents its durability and ordering contract. Production code and the simulations
 * provide separate implementations.
 */

export {
  type AcquireRequest,
  type Arbiter,
  ArbiterError,
  type ArbiterErrorCode,
  type InSyncRequest,
  type LeaseRecord,
  type LeaseResponse,
  type ReleaseRequest,
  type RenewRequest,
} from "./arbiter.js";
export {
  type ComparableContent,
  type ContentCheck,
  type ContentKey,
  type ContentQuery,
  type ContentRecord,
  type ContentResults,
  type ContentSums,
  damageCount,
  damageText,
  isValidContent,
  nameOfKey,
  type ShardSample,
} from "./content.js";
export { describeRange, type Entry, type EntryKind, NAMED_KINDS } from "./entry.js";
export {
  type ApplicationRules,
  decodeLevel,
  encodeLevel,
  FIRST_FORMAT,
  type FormatInfo,
  floorOf,
  isBelowFloor,
  LEVEL_FLOOR,
  RAISE_VERSION_ACTION,
  toFormat,
  VERSIONS_LEVEL,
} from "./format-level.js";
export { ForwardingStateMachine } from "./forwarding-state-machine.js";
export { LogError } from "./log-error.js";
export type { HardState, LogOutline, LogStore } from "./log-store.js";
export { MessageType } from "./message-type.js";
export { summaryPage, sumOfHashes } from "./region-digests.js";
export {
  type CopiedState,
  type EntityText,
  FORK_MARK,
  type HistoryOperation,
  isNonce,
  isVectorPairs,
  NO_NONCE,
  type RegionHistory,
  type RegionRecovery,
  type StagedMerge,
  type StreamIdentity,
  type StreamTimeline,
  streamOf,
  toStreams,
  type VectorPairs,
} from "./region-history.js";
export type { MergeOperation, MergePage } from "./region-merge.js";
export {
  type EntityDetail,
  type EntitySummary,
  KEY_RANGES,
  type KeyRange,
  type RegionQuery,
  type RegionResult,
  type RegionResults,
} from "./region-queries.js";
export type {
  ChangeLimits,
  Promotion,
  RegionInfo,
  RegionLog,
  RetainedChanges,
  Vector,
} from "./regions.js";
export {
  type ApplyResult,
  type Digest,
  type SnapshotReader,
  type StateMachine,
  StateMachineError,
} from "./state-machine.js";
export type {
  CallOptions,
  KindConflict,
  PeerAddress,
  PeerConnection,
  PeerGate,
  PeerMessage,
  PeerPayload,
  RequestHandler,
  Transport,
} from "./transport.js";
export {
  isConnectionRefused,
  kindConflictOf,
  TransportError,
  WRONG_KIND_HINT,
} from "./transport-error.js";
export type { VersionGuard, VersionGuards } from "./version-guards.js";
