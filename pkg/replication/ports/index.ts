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
} from "./arbiter.ts";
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
} from "./content.ts";
export { describeRange, type Entry, type EntryKind, NAMED_KINDS } from "./entry.ts";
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
} from "./format-level.ts";
export { ForwardingStateMachine } from "./forwarding-state-machine.ts";
export { LogError } from "./log-error.ts";
export type { HardState, LogOutline, LogStore } from "./log-store.ts";
export { MessageType } from "./message-type.ts";
export { summaryPage, sumOfHashes } from "./region-digests.ts";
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
} from "./region-history.ts";
export type { MergeOperation, MergePage } from "./region-merge.ts";
export {
  type EntityDetail,
  type EntitySummary,
  KEY_RANGES,
  type KeyRange,
  type RegionQuery,
  type RegionResult,
  type RegionResults,
} from "./region-queries.ts";
export type {
  ChangeLimits,
  Promotion,
  RegionInfo,
  RegionLog,
  RetainedChanges,
  Vector,
} from "./regions.ts";
export {
  type ApplyResult,
  type Digest,
  type SnapshotReader,
  type StateMachine,
  StateMachineError,
} from "./state-machine.ts";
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
} from "./transport.ts";
export {
  isConnectionRefused,
  kindConflictOf,
  TransportError,
  WRONG_KIND_HINT,
} from "./transport-error.ts";
export type { VersionGuard, VersionGuards } from "./version-guards.ts";
