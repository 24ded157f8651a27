import { ReplicationError } from "../../replication/errors.ts";
import { delay } from "../../runtime/index.ts";
import { SqliteError } from "../errors.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import type { ConnectionDeps } from "./deps.ts";

/** @param mayRepeat - receives the durations of all attempts, and of the one that has failed */
export async function retry<T>(
  { clock, timers }: Pick<ConnectionDeps, "clock" | "timers">,
  pauseMs: number,
  attempt: () => Promise<T>,
  mayRepeat: (error: unknown, totalMs: number, lastMs: number) => boolean,
): Promise<T> {
  const firstMs = clock.monotonicMs();
  for (let startMs = firstMs; ; startMs = clock.monotonicMs()) {
    try {
      return await attempt();
    } catch (error) {
      const nowMs = clock.monotonicMs();
      if (!mayRepeat(error, nowMs - firstMs, nowMs - startMs)) throw error;
    }
    if (pauseMs > 0) await delay(timers, pauseMs);
  }
}

/**
 * Repeats a write whose outcome is unknown until the log has its result, for at most `resolveMs`.
 * @param send - sends the same command under the same request id
 */
export function resolveOutcome<T>(
  deps: ConnectionDeps,
  isAbandoned: () => boolean,
  send: () => Promise<T>,
): Promise<T> {
  return send().catch((first: unknown) => {
    if (!(first instanceof ReplicationError) || first.outcome !== "unknown") throw first;
    const resend = (): Promise<T> => (isAbandoned() ? Promise.reject(first) : send());
    return retry(deps, SQLITE_LIMITS.retryMs, resend, (error, totalMs) => {
      if (error instanceof SqliteError || (error as ReplicationError).details?.replayed)
        return false;
      // A refusal of this attempt says nothing about the first one.
      if (isAbandoned() || totalMs + SQLITE_LIMITS.retryMs >= (deps.resolveMs ?? 0)) throw first;
      return true;
    });
  });
}

/** A follower repeats a long statement after its commit, and the client's next read waits for that. */
export function whileApplying<T>(
  deps: Pick<ConnectionDeps, "clock" | "timers" | "commitTimeoutMs" | "applyingMs">,
  mayWait: () => boolean,
  read: () => Promise<T>,
): Promise<T> {
  return retry(deps, 0, read, (error, totalMs, lastMs) => {
    if (!(error instanceof ReplicationError && error.code === "LAGGING")) return false;
    const waitedForApply = Math.min(lastMs, deps.applyingMs()) >= deps.commitTimeoutMs / 2;
    return waitedForApply && totalMs < SQLITE_LIMITS.statementMsMax && mayWait();
  });
}
