/**
 * A linearizability checker for registers with reads, writes, deletes and compare-and-set, and a
 * checker for lost or duplicated set elements.
 *
 * `HistoryRecorder` records a history. `checkLinearizability` splits it by key, preprocesses each
 * key (`problem.ts`), searches depth-first with just-in-time linearization and memoized dead ends
 * (`search.ts`), and minimizes each violation (`explain.ts`).
 *
 * Invariants:
 * - An operation with an unknown outcome may take effect at any time after its invocation, or
 *   never.
 * - A search that reaches a limit is `undecided`, never a pass.
 */

export {
  CHECK_LIMITS,
  type CheckLimits,
  type CheckReport,
  checkLinearizability,
  type Verdict,
} from "./check.js";
export { describe, type Explanation } from "./explain.js";
export {
  type CompareAndSet,
  type Delete,
  type DeleteOutcome,
  type Done,
  type Expectation,
  HistoryError,
  type Mismatch,
  type Operation,
  type Read,
  type ReadOutcome,
  type Refused,
  type Unknown,
  type Value,
  type Write,
} from "./operation.js";
export { checkPresence, type PresenceInput, type PresenceReport } from "./presence.js";
export {
  HistoryRecorder,
  logicalTimestamps,
  monotonicTimestamps,
  type Pending,
  type TimestampSource,
} from "./recorder.js";
