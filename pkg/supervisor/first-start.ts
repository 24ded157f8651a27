import { delay, type RuntimeDeps } from "../runtime/index.js";
import { SUPERVISOR_LIMITS } from "./limits.js";

export interface FirstStartDeps extends Pick<RuntimeDeps, "clock" | "timers"> {
  isLeader(): boolean;
  /** Grows with each applied write; 0 until the first. */
  progress(): number;
}

/**
 * RN-7: on a new database, the leader's command goes first. Migration tools create their lock without
 * a lock: two Knex processes can each insert its row, after which no migration ever runs.
 */
export async function awaitFirstStart(deps: FirstStartDeps): Promise<void> {
  const { clock, timers } = deps;
  const { pollMs, firstWriteMs, quietMs, waitMsMax } = SUPERVISOR_LIMITS.firstStart;
  if (deps.progress() > 0) return;
  const startMs = clock.monotonicMs();
  let seen = 0;
  let dueMs = startMs + firstWriteMs;
  while (!deps.isLeader() && clock.monotonicMs() < dueMs) {
    await delay(timers, pollMs);
    if (deps.progress() === seen) continue;
    seen = deps.progress();
    dueMs = Math.min(clock.monotonicMs() + quietMs, startMs + waitMsMax);
  }
}
