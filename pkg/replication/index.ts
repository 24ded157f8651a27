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
} from "./client/channel.ts";
export type { MemberCalls } from "./client/member-calls.ts";
export { describeFailure } from "./client/node-host.ts";
export { ReplicatorClient } from "./client/replicator-client.ts";
export { type Command, CommandType } from "./command.ts";
export { type ErrorCode, fromErrorData, type Outcome, ReplicationError } from "./errors.ts";
export type {
  BackupHealth,
  Health,
  HistoryConflict,
  HistoryHealth,
  PeerHealth,
  RegionHealth,
} from "./health-types.ts";
export { DEFAULT_LIMITS, type ReplicationLimits } from "./limits.ts";
export type { ArchiveHost, LogArchive } from "./mode/log-archive.ts";
export type { LogHold } from "./mode/log-retention.ts";
export type { WriteResult } from "./mode/tickets.ts";
export type { GatedWrite, GateHost, WriteGate } from "./mode/write-gate.ts";
export { PayloadPacker, unpackPayloads } from "./payload.ts";
export type { PeerCredentials } from "./peer-credentials.ts";
export type { HealthProblem, ProblemCode, Remedy, RemedyCommand } from "./problem.ts";
export type {
  RegionChangeRange,
  RegionComparison,
  RegionDifference,
  RegionRejoinResult,
  RegionRepairResult,
  RegionsVerification,
} from "./region-results.ts";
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
} from "./replicator.ts";
