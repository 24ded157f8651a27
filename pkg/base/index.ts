/**
 * Types and helpers shared by all packages: branded ids and log positions, assertions, small
 * collections, and the checks of whether a log position survived a restore or failover. This
 * package imports no other, and uses no I/O, clock or randomness.
 */

export { andThen, isPromiseLike } from "./awaitable.ts";
export { BoundedQueue } from "./bounded-queue.ts";
export {
  type ByteBudget,
  byteBudget,
  conditionalBudget,
  partOfBudget,
  type QueryMemory,
} from "./byte-budget.ts";
export { ByteReader } from "./byte-reader.ts";
export { closeAllInOrder } from "./disposal.ts";
export { DURATION_PATTERN, parseDurationMs } from "./duration.ts";
export { formatList } from "./format-list.ts";
export { type ForkedTerm, isLost, recordedTermAt, recordTerm } from "./history-fork.ts";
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
} from "./ids.ts";
export { InFlightMap } from "./in-flight-map.ts";
export { InvariantViolation, invariant, unreachable } from "./invariant.ts";
export type { Awaitable, JsonObject, JsonValue } from "./json.ts";
export {
  endOfJsonString,
  findRoundedInteger,
  numberLiteral,
  stringifyJson,
  withCanonicalIntegers,
} from "./json-integers.ts";
export type { MemoryPlan } from "./memory-plan.ts";
export {
  beginsHistory,
  belongsToHistory,
  isTermOfNewHistory,
  type NewHistory,
  termOfNewHistory,
} from "./new-history.ts";
export { isNoSpace } from "./no-space.ts";
export { once } from "./once.ts";
export { invertNames, renameKeys } from "./rename-keys.ts";
export {
  type BudgetLedger,
  budgetLedger,
  clearLedgerSlot,
  ledgerBytes,
  sharedByteBudget,
} from "./shared-byte-budget.ts";
export { TransientMap } from "./transient-map.ts";
export { compareUtf8 } from "./utf8-order.ts";
