import { expect, it } from "vitest";
import { awaitFirstStart } from "./first-start.ts";

const NEVER = Number.POSITIVE_INFINITY;
const everyHalfSecond = Array.from({ length: 100 }, (_, at) => 500 * (at + 1));

it.each([
  ["the leader starts at once", [], 0, 0],
  ["a follower with data starts at once", [0, 500, 1_000], NEVER, 0],
  ["a follower waits for a pause in the first writes", [2_000, 2_500, 3_200], NEVER, 4_200],
  ["a follower that is elected starts", [], 1_500, 1_500],
  ["a leader that writes nothing does not hold up a follower", [], NEVER, 30_000],
  ["nor does a leader that keeps writing", everyHalfSecond, NEVER, 30_000],
])("RN-7 %s", async (_title, writesAtMs, leadsAtMs, expectedMs) => {
  let nowMs = 0;
  const after = (delayMs: number, run: () => void) => {
    nowMs += delayMs;
    queueMicrotask(run);
    return () => {};
  };
  await awaitFirstStart({
    clock: { monotonicMs: () => nowMs } as never,
    timers: { after } as never,
    isLeader: () => nowMs >= leadsAtMs,
    progress: async () => writesAtMs.filter((atMs) => atMs <= nowMs).length,
  });
  expect(nowMs).toBe(expectedMs);
});
