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
} from "../../admin/auth/authentication.ts";
export {
  accessError,
  mayWrite,
  type Peer,
  type Principal,
  ROLES,
  rolesOf,
} from "../../admin/auth/principal.ts";
export type { ScramChallenge } from "../../admin/auth/scram.ts";
export { SERVICE_LIMITS } from "../../admin/limits.ts";
export { checkWorkerHeap, reserveHeap } from "../../admin/listeners/heap-admission.ts";
export { peerOf } from "../../admin/listeners/peer.ts";
export { MEMORY_LIMITS } from "../../admin/memory/limits.ts";
export {
  executionBytes,
  isLargeRequest,
  type RequestMemory,
  type RequestSize,
} from "../../admin/memory/request-memory.ts";
export { Reservation } from "../../admin/memory/reservation.ts";
export { latestBookmark, parseBookmark, toBookmark } from "../../replication/bookmark.ts";
export type { MemberCalls } from "../../replication/index.ts";
export {
  type ErrorCode,
  type Health,
  type Receipt,
  ReplicationError,
} from "../../replication/index.ts";
export type { Conflict } from "../../storage/crdt/conflicts/conflict.ts";
export type {
  Change,
  GraphEdge,
  GraphNode,
  NodeQuery,
  Precondition,
  PropertyRange,
  PropertyValue,
} from "../../storage/index.ts";
export { DEFINITION_TYPES, INDEX_TYPES, OPERATION_FIELDS } from "../../storage/index.ts";
export { isReadOnlyRequest } from "./access-mode.ts";
export type { PendingResolution } from "./conflict-statements.ts";
export { createService } from "./create-service.ts";
export { type FindRequest, findOutcome, refusingArchived } from "./request-id.ts";
export type { ReadOptions, ReadResult, Service, WriteOptions, WriteResult } from "./service.ts";
export type { EncodedBatch } from "./shared-batches.ts";
export type { UserRequest } from "./users/user-request.ts";
export type { UserInfo, UserTransaction } from "./users/user-transaction.ts";
