import { invariant } from "../../base/index.ts";
import type { LogState, PendingBatch } from "./state.ts";

/** @throws InvariantViolation if the log state or its pending writes are inconsistent */
export function assertLogInvariants(s: LogState): void {
  invariant(s.applied <= s.applying, "the applied index must not exceed the requested one");
  invariant(s.applying <= s.hard.commit, "only committed entries are applied");
  invariant(s.applying <= s.durable, "only durable entries are applied");
  invariant(s.durable <= s.log.last, "the durable index must be within the log");
  invariant(s.hard.commit <= s.log.last, "the commit index must be within the log");
  invariant(s.log.base.index <= s.applied, "only applied entries may be compacted");
  assertTerms(s);
  assertWaiting(s, s.log.last);
}

function assertTerms({ log, hard }: LogState): void {
  const { base, runs, last } = log;
  invariant(
    (runs[0]?.first ?? last + 1) === base.index + 1,
    "the first term run must start right after the log base",
  );
  let term: number = base.term;
  let first: number = base.index;
  for (const run of runs) {
    invariant(run.first > first || run === runs[0], "term runs must ascend by index");
    invariant(run.term > term || run === runs[0], "term runs must ascend by term");
    invariant(run.first <= last, "a term run must not be empty");
    first = run.first;
    term = run.term;
  }
  invariant(term <= hard.term, "no entry may have a term above the current term");
}

export function assertWaiting(
  s: { readonly answered: number; readonly waiting: readonly Omit<PendingBatch, "term">[] },
  last: number,
): void {
  let previous: number = s.answered;
  for (const batch of s.waiting) {
    invariant(batch.tickets.length > 0, "a pending batch must not be empty");
    invariant(
      batch.first > previous,
      "pending writes must be in order and above the acknowledged index",
    );
    previous = batch.first + batch.tickets.length - 1;
  }
  invariant(previous <= Math.max(last, s.answered), "pending writes must be within the log");
}
