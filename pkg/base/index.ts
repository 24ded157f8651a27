/**
 * Types and helpers shared by all packages: branded ids and log positions, assertions, small
 * collections, and the checks of whether a log position survived a restore or failover. This
 * package imports no other, and uses no I/O, clock or randomness.
 */

export { andThen, isPromiseLike } from "./awaitable.js";
export { BoundedQueue } from "./bounded-queue.js";
export {
  type ByteBudget,
  byteBudget,
  conditionalBudget,
  partOfBudget,
  type QueryMemory,
} from "./byte-budget.js";
export { ByteReader } from "./byte-reader.js";
export { closeAllInOrder } from "./disposal.js";
export { DURATION_PATTERN, parseDurationMs } from "./duration.js";
export { formatList } from "./format-list.js";
export { type ForkedTerm, isLost, recordedTermAt, recordTerm } from "./history-fork.js";
export {
  isSafeCount,
  type LogIndex,
  NO_POSITION,
  type NodeId,
  type Position,
  parseNodeId,
  parseRegionId,
  parseRequestId,
  type RegionId,
  type RequestId,
  type Term,
  toLogIndex,
  toTerm,
} from "./ids.js";
export { InFlightMap } from "./in-flight-map.js";
export { InvariantViolation, invariant, unreachable } from "./invariant.js";
export type { Awaitable, JsonObject, JsonValue } from "./json.js";
export {
  endOfJsonString,
  findRoundedInteger,
  numberLiteral,
  stringifyJson,
  withCanonicalIntegers,
} from "./json-integers.js";
export type { MemoryPlan } from "./memory-plan.js";
export {
  beginsHistory,
  belongsToHistory,
  isTermOfNewHistory,
  type NewHistory,
  termOfNewHistory,
} from "./new-history.js";
export { isNoSpace } from "./no-space.js";
export { once } from "./once.js";
export { invertNames, renameKeys } from "./rename-keys.js";
export {
  type BudgetLedger,
  budgetLedger,
  clearLedgerSlot,
  ledgerBytes,
  sharedByteBudget,
} from "./shared-byte-budget.js";
export { TransientMap } from "./transient-map.js";
export { compareUtf8 } from "./utf8-order.js";
