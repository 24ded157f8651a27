import { expect, it } from "vitest";
import { Trial } from "./rollout-trial.ts";

/** Each step is the leader, the state on b and its failures, and lasts 6 s. */
function verdictAfter(steps: string): string {
  const trial = new Trial("b", { timeout: 20_000, stable: 10_000, failures: 0 }, 0);
  const verdicts = steps.split(", ").map((step, at) => {
    const [leader, state, failures = 0] = step.split(" ");
    return trial.observe({ leader, application: { state, failures } }, at * 6_000).kind;
  });
  return verdicts.find((kind) => kind !== "pending") ?? "pending";
}

it.each([
  ["a idle, b serving, b serving, b serving", "passed"],
  ["b starting, a idle, a idle", "interrupted"],
  ["b serving, b serving, a idle", "interrupted"],
  ["b starting, a idle 3", "failed"],
  ["b starting, b not_serving, a idle", "failed"],
  ["b starting, b starting, b starting, b starting, b starting", "failed"],
])("a rollout that sees %s has %s", (steps, expected) => {
  expect(verdictAfter(steps)).toBe(expected);
});
