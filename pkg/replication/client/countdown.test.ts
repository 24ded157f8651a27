import { expect, it } from "vitest";
import { startCountdown } from "./countdown.ts";

it("gives each step the time that is left, and never 0, which means the default", () => {
  let nowMs = 500;
  const clock = { monotonicMs: () => nowMs, wallMs: () => 0 };
  const left = startCountdown({ timeoutMs: 100, requestId: "a" }, clock);
  nowMs += 40;
  expect(left()).toEqual({ timeoutMs: 60, requestId: "a" });
  nowMs += 60;
  expect(left().timeoutMs).toBe(1);
  expect(startCountdown({}, clock)).toBeUndefined();
});
