/**
 * The interfaces between replication and its environment: log store, state machine, transport and
 * arbiter. Each documents its durability and ordering contract. Production code and the simulations
 * provide separate implementations.
 */

export {
  type AcquireRequest,
  ARBITER_ERROR_CODES,
  type Arbiter,
  ArbiterError,
  type ArbiterErrorCode,
  type InSyncRequest,
  type LeaseAnswer,
  type LeaseRecord,
  type ReleaseRequest,
  type RenewRequest,
} from "./arbiter.js";
export {
  type ComparableContent,
  type ContentAnswers,
  type ContentCheck,
  type ContentKey,
  type ContentQuery,
  type ContentRecord,
  type ContentSums,
  damageCount,
  damageText,
  isSound,
  nameOfKey,
  type ShardSample,
} from "./content.js";
export { describeRange, type Entry, type EntryKind, NAMED_KINDS } from "./entry.js";
export {
  decodeLevel,
  encodeLevel,
  FIRST_FORMAT,
  type FormatFacts,
  type RaisedLevel,
  toFormat,
} from "./format-level.js";
export { ForwardingStateMachine } from "./forwarding-state-machine.js";
export { LOG_ERROR_CODES, LogError, type LogErrorCode, type LogErrorDetails } from "./log-error.js";
export type { HardState, LogOutline, LogStore } from "./log-store.js";
export { MessageType } from "./message-type.js";
export type {
  ChangeLimits,
  KeptChanges,
  Promotion,
  RegionFacts,
  RegionLog,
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
  PeerAddress,
  PeerConnection,
  PeerMessage,
  PeerPayload,
  RequestHandler,
  Transport,
} from "./transport.js";
export {
  TRANSPORT_ERROR_CODES,
  TransportError,
  type TransportErrorCode,
  type TransportErrorDetails,
} from "./transport-error.js";
export type { VersionGuard, VersionGuards } from "./version-guards.js";
