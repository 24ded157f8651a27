/**
 * State machine replication over a write-ahead log, in four modes: standalone, HA standby, Raft and
 * multi-region.
 *
 * Each mode is a pure core, `step(state, input)`, whose effects the shared driver executes. Entries
 * are applied in log order, only after they are committed and durable locally. Every write gets
 * exactly one result: a receipt, a refusal that had no effect, or `COMMIT_UNKNOWN`.
 *
 * A write passes from the client (`client/`) over a channel to the node (`driver/`), is forwarded
 * to the leader (`forwarding/`), appended and replicated by the mode's core, applied by the WAL
 * applier, and then acknowledged.
 */

export type {
  FromNode,
  NodeChannel,
  OpenChannel,
  ToNode,
  WriteResultData,
} from "./client/channel.js";
export type { MemberCalls } from "./client/member-calls.js";
export { describeFailure } from "./client/node-host.js";
export { ReplicatorClient } from "./client/replicator-client.js";
export { type Command, CommandType } from "./command.js";
export { type ErrorCode, fromErrorData, type Outcome, ReplicationError } from "./errors.js";
export type {
  BackupHealth,
  Health,
  HistoryConflict,
  HistoryHealth,
  PeerHealth,
  RegionHealth,
} from "./health-types.js";
export { DEFAULT_LIMITS, type ReplicationLimits } from "./limits.js";
export type { ArchiveHost, LogArchive } from "./mode/log-archive.js";
export type { LogHold } from "./mode/log-retention.js";
export type { WriteResult } from "./mode/tickets.js";
export type { GatedWrite, GateHost, WriteGate } from "./mode/write-gate.js";
export { PayloadPacker, unpackPayloads } from "./payload.js";
export type { PeerCredentials } from "./peer-credentials.js";
export type { HealthProblem, ProblemCode, Remedy, RemedyCommand } from "./problem.js";
export type {
  RegionChangeRange,
  RegionComparison,
  RegionDifference,
  RegionRejoinResult,
  RegionRepairResult,
  RegionsVerification,
} from "./region-results.js";
export {
  type ApplyOptions,
  type Bookmark,
  type Durability,
  MODES,
  type Mode,
  READ_LEVELS,
  type ReadLevel,
  type ReadOptions,
  type Receipt,
  type Replicator,
  type ReplicatorEvent,
  type WriteOptions,
} from "./replicator.js";
