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
  type CheckReport,
  checkLinearizability,
} from "./check.ts";
export type { Explanation } from "./explain.ts";
export {
  HistoryError,
  type Operation,
} from "./operation.ts";
export { checkPresence, type PresenceReport } from "./presence.ts";
export {
  HistoryRecorder,
  monotonicTimestamps,
} from "./recorder.ts";
