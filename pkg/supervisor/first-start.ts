import { delay, type RuntimeDeps } from "../runtime/index.ts";
import { SUPERVISOR_LIMITS } from "./limits.ts";

export interface FirstStartDeps extends Pick<RuntimeDeps, "clock" | "timers"> {
  isLeader(): boolean;
  /** Grows with each applied write; 0 while the database has no table. */
  progress(): Promise<number>;
}

/**
 * RN-7: on a new database, the leader's command goes first. Migration tools create their lock without
 * a lock: two Knex processes can each insert its row, after which no migration ever runs.
 */
export async function awaitFirstStart(deps: FirstStartDeps): Promise<void> {
  const { clock, timers } = deps;
  const { pollMs, quietMs, waitMsMax } = SUPERVISOR_LIMITS.firstStart;
  if (deps.isLeader() || (await deps.progress()) > 0) return;
  const deadlineMs = clock.monotonicMs() + waitMsMax;
  let seen = 0;
  let dueMs = deadlineMs;
  while (!deps.isLeader() && clock.monotonicMs() < dueMs) {
    await delay(timers, pollMs);
    const progress = await deps.progress();
    if (progress === seen) continue;
    seen = progress;
    dueMs = Math.min(clock.monotonicMs() + quietMs, deadlineMs);
  }
}
