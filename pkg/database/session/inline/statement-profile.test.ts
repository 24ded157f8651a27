import { expect, it } from "vitest";
import { INLINE_LIMITS } from "./limits.ts";
import { StatementProfile } from "./statement-profile.ts";

const SLOW_MS = 2 * INLINE_LIMITS.msMax;

/** @returns how many of the executions were attempted on the calling thread */
function attemptsOf(executions: number, msOf: (attempt: number) => number): number {
  const profile = new StatementProfile();
  let attempts = 0;
  for (let execution = 0; execution < executions; execution += 1)
    if (profile.takeTurn()) profile.onCompleted(msOf(attempts++));
  return attempts;
}

it("a statement that has moved to a worker returns, although its next attempts are slow too", () => {
  // Five slow attempts move it for 8 executions, and four more do not move it again.
  expect(attemptsOf(1_000, (attempt) => (attempt < 9 ? SLOW_MS : 0))).toBe(992);
});

it("a statement that is always slow is attempted ever less often", () => {
  expect(attemptsOf(10_000, () => SLOW_MS)).toBeLessThan(100);
});
