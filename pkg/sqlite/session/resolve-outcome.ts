import { ReplicationError } from "../../replication/errors.js";
import { delay } from "../../runtime/index.js";
import { SqliteError } from "../errors.js";
import { SQLITE_LIMITS } from "../limits.js";
import type { ConnectionDeps } from "./deps.js";

/**
 * Repeats a write whose outcome is unknown until the log has its result, for at most `resolveMs`.
 * @param send - sends the same command under the same request id
 */
export async function resolveOutcome<T>(
  { clock, timers, resolveMs = 0 }: Pick<ConnectionDeps, "clock" | "timers" | "resolveMs">,
  isAbandoned: () => boolean,
  send: () => Promise<T>,
): Promise<T> {
  try {
    return await send();
  } catch (first) {
    if (!(first instanceof ReplicationError) || first.outcome !== "unknown") throw first;
    const deadlineMs = clock.monotonicMs() + resolveMs;
    while (clock.monotonicMs() < deadlineMs && !isAbandoned()) {
      try {
        return await send();
      } catch (error) {
        // A refusal of this attempt says nothing about the first one.
        if (error instanceof SqliteError || (error as ReplicationError).details?.replayed)
          throw error;
      }
      await delay(timers, SQLITE_LIMITS.retryMs);
    }
    throw first;
  }
}
