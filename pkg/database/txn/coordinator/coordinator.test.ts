import * as fc from "fast-check";
import { expect, it } from "vitest";
import { TXN_LIMITS } from "../limits.ts";
import type { LockMode } from "../locks/lock-modes.ts";
import { type CommitOutcome, Coordinator } from "./coordinator.ts";

interface Step {
  readonly op: "commit" | "apply" | "refuse" | "acquire" | "release" | "probe";
  readonly key: string;
  readonly mode: LockMode;
  /** The age of the snapshot, in log entries. */
  readonly age: number;
}

/** Runs the steps, with further locks in each commit that conflict with nothing. */
function trace(steps: readonly Step[], padding: number): unknown[] {
  const events: unknown[] = [];
  const inFlight: { index: number; finish(outcome: CommitOutcome): void }[] = [];
  const holders: number[] = [];
  let last = 10;
  const coordinator = new Coordinator({
    term: 1,
    clock: { monotonicMs: () => 0 },
    floor: 0,
    hasPredecessor: false,
    log: {
      lastIndex: () => last,
      appliedIndex: () => last,
      writesSince: () => ({ index: 0, isComplete: true }),
      hasOnlyCommitsSince: () => false,
      whenApplied: (_, run) => run(),
    },
  });
  const unrelated = { "row share": Array.from({ length: padding }, (_, n) => `other ${n}`) };
  for (const [owner, { op, key, mode, age }] of steps.entries()) {
    const locks = { [mode]: [key] };
    const claim = { lease: "l", owner, session: owner, statement: 1, snapshot: last - age, locks };
    const respond = (response: unknown) => events.push([owner, response]);
    if (op === "commit") {
      const admission = coordinator.admit({ ...claim, locks: { ...unrelated, ...locks } });
      if (admission.verdict === undefined) inFlight.push({ index: ++last, ...admission });
      respond(admission.verdict);
    } else if (op === "acquire") {
      holders.push(owner);
      coordinator.handle({ op, label: "", ...claim }, false, respond);
    } else if (op === "release") {
      const request = { op, lease: "l", owner: holders.shift() ?? owner - 1, fromStatement: 0 };
      coordinator.handle(request, false, respond);
    } else if (op === "probe") respond(coordinator.isLocked([{ key, mode }]));
    else for (const one of inFlight.splice(0, 1)) one.finish(op === "apply" ? one : "refused");
    events.push(coordinator.hasLocks);
  }
  return events;
}

it("TX-1 TX-5 a commit whose locks are deferred conflicts like any other", async () => {
  const step = fc.record<Step>({
    op: fc.constantFrom(
      "commit",
      "commit",
      "commit",
      "apply",
      "apply",
      "apply",
      "refuse",
      "acquire",
      "release",
      "probe",
    ),
    key: fc.constantFrom("a", "b"),
    mode: fc.constantFrom("access share", "exclusive", "access exclusive"),
    age: fc.constantFrom(0, 0, 0, 1, 2),
  });
  await fc.assert(
    fc.property(fc.array(step, { minLength: 8, maxLength: 16 }), (steps) => {
      expect(trace(steps, TXN_LIMITS.deferredLocksMin)).toEqual(trace(steps, 0));
    }),
    { numRuns: 500 },
  );
});
