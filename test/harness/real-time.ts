import { setTimeout as sleep } from "node:timers/promises";

const POLL_MS = 25;
const WAIT_MS_MAX = 30_000;

/** The real-time implementation of the clock that contract tests take. */
export const realTime = {
  nowMs: () => performance.now(),
  pass: (ms: number) => sleep(ms),
  async until(condition: () => Promise<boolean>): Promise<void> {
    const endMs = performance.now() + WAIT_MS_MAX;
    while (!(await condition())) {
      if (performance.now() > endMs) throw new Error("timed out waiting for a condition");
      await sleep(POLL_MS);
    }
  },
};
