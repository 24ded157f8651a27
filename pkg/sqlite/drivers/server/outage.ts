import { isTransientCode, ReplicationError } from "../../../replication/errors.js";
import { delay } from "../../../runtime/index.js";
import { sqliteCodeOf } from "../../errors.js";
import type { ConnectionDeps } from "../../session/deps.js";
import { DRIVER_LIMITS } from "../limits.js";

/** Whether a call had no effect, and may succeed later. */
export function isRefusal(error: unknown): error is Error {
  if (!(error instanceof ReplicationError)) return sqliteCodeOf(error) === "SQLITE_BUSY";
  return isTransientCode(error.code) && error.outcome === "not_applied";
}

/** Repeats a call that an unavailable cluster has refused. */
export async function acrossOutage<T>(
  { clock, timers, commitTimeoutMs }: ConnectionDeps,
  attempt: () => Promise<T>,
  mayRepeat = (): boolean => true,
): Promise<T> {
  const { outageTimeouts, busyMsMin, pollMs } = DRIVER_LIMITS;
  const startMs = clock.monotonicMs();
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      const isOutage = error instanceof ReplicationError && error.code !== "OVERLOADED";
      const limitMs = isOutage ? outageTimeouts * commitTimeoutMs : busyMsMin;
      if (!isRefusal(error) || !mayRepeat() || clock.monotonicMs() - startMs >= limitMs)
        throw error;
    }
    await delay(timers, pollMs);
  }
}
