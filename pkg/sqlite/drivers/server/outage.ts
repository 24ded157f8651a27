import { isTransientCode, ReplicationError } from "../../../replication/errors.ts";
import { sqliteCodeOf } from "../../errors.ts";
import type { ConnectionDeps } from "../../session/deps.ts";
import { retry } from "../../session/retries.ts";
import { DRIVER_LIMITS } from "../limits.ts";

/** Whether a call had no effect, and may succeed later. */
export function isRefusal(error: unknown): error is Error {
  if (!(error instanceof ReplicationError)) return sqliteCodeOf(error) === "SQLITE_BUSY";
  return isTransientCode(error.code) && error.outcome === "not_applied";
}

/** Repeats a call that an unavailable cluster has refused. */
export function acrossOutage<T>(
  deps: ConnectionDeps,
  attempt: () => Promise<T>,
  mayRepeat = (): boolean => true,
): Promise<T> {
  const { outageTimeouts, busyMsMin, pollMs } = DRIVER_LIMITS;
  return retry(deps, pollMs, attempt, (error, totalMs) => {
    const isOutage = error instanceof ReplicationError && error.code !== "OVERLOADED";
    const limitMs = isOutage ? outageTimeouts * deps.commitTimeoutMs : busyMsMin;
    return isRefusal(error) && mayRepeat() && totalMs < limitMs;
  });
}
