/**
 * The service layer: the protocol-independent API of one node, shared by HTTP, Bolt and SQL. It
 * adds the graph's reads, writes, users and change streams to the service of `pkg/admin`.
 *
 * A write is validated, checked against the format version that the cluster has enabled, encoded,
 * admitted and passed to the replicator. A read asks the replicator for a position that satisfies
 * its consistency level, then reads storage at or after that position.
 *
 * Invariants:
 * - Requests, bytes, streams and listeners are bounded; excess load fails with `OVERLOADED`.
 * - A read with a bookmark never sees a state older than that bookmark.
 * - Secrets are retained only as hashes and SCRAM verifiers.
 */

export {
  type AuthenticationPolicy,
  Authenticator,
  type Credentials,
  parsePasswordPolicy,
  parseTokens,
} from "../../admin/auth/authentication.js";
export {
  accessError,
  mayWrite,
  type Peer,
  type Principal,
  ROLES,
  rolesOf,
} from "../../admin/auth/principal.js";
export type { ScramChallenge } from "../../admin/auth/scram.js";
export { SERVICE_LIMITS } from "../../admin/limits.js";
export { checkWorkerHeap, reserveHeap } from "../../admin/listeners/heap-admission.js";
export { peerOf } from "../../admin/listeners/peer.js";
export { MEMORY_LIMITS } from "../../admin/memory/limits.js";
export {
  executionBytes,
  isLargeRequest,
  type RequestMemory,
  type RequestSize,
} from "../../admin/memory/request-memory.js";
export { Reservation } from "../../admin/memory/reservation.js";
export { latestBookmark, parseBookmark, toBookmark } from "../../replication/bookmark.js";
export type { MemberCalls } from "../../replication/index.js";
export {
  type ErrorCode,
  type Health,
  type Receipt,
  ReplicationError,
} from "../../replication/index.js";
export type { Conflict } from "../../storage/crdt/conflicts/conflict.js";
export type {
  Change,
  GraphEdge,
  GraphNode,
  NodeQuery,
  Precondition,
  PropertyRange,
  PropertyValue,
} from "../../storage/index.js";
export { DEFINITION_TYPES, INDEX_TYPES, OPERATION_FIELDS } from "../../storage/index.js";
export { isReadOnlyRequest } from "./access-mode.js";
export type { PendingResolution } from "./conflict-statements.js";
export { createService } from "./create-service.js";
export { type FindRequest, findOutcome, refusingArchived } from "./request-id.js";
export type { ReadOptions, ReadResult, Service, WriteOptions, WriteResult } from "./service.js";
export type { EncodedBatch } from "./shared-batches.js";
export type { UserRequest } from "./users/user-request.js";
export type { UserInfo, UserTransaction } from "./users/user-transaction.js";
