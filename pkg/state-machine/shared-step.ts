import { ReplicationError } from "../replication/errors.ts";
import type { Timers } from "../runtime/index.ts";

/** A step that needs a leader. Concurrent calls share one run, which has the default timeout. */
interface SharedStep {
  /** @throws ReplicationError `NO_LEADER` */
  settle(): Promise<void>;
}

/**
 * DR-44: waits for the step until this call's own timeout, however long the shared run waits. All
 * calls take equally many microtasks to resume, which keeps their order.
 */
export async function awaitSharedStep(
  step: SharedStep,
  timeoutMs: number | undefined,
  timers: Timers,
): Promise<void> {
  const expired = Promise.withResolvers<never>();
  let hasTimeLeft = Boolean(timeoutMs);
  const expire = (): void => {
    hasTimeLeft = false;
    expired.reject(notSent());
  };
  const cancel = timeoutMs ? timers.after(timeoutMs, expire) : undefined;
  try {
    for (;;) {
      try {
        return await Promise.race([step.settle(), expired.promise]);
      } catch (error) {
        const lacksLeader = error instanceof ReplicationError && error.code === "NO_LEADER";
        if (!lacksLeader || !hasTimeLeft) throw error;
      }
    }
  } finally {
    cancel?.();
  }
}

function notSent(): ReplicationError {
  const message =
    "the request was not sent, because the state machine's version is not negotiated yet: no leader responded in time";
  return new ReplicationError("NO_LEADER", message, { retryAfterMs: 100 });
}
