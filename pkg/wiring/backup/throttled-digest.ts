import type { Digest, StateMachine } from "../../replication/ports/index.ts";
import type { Clock, Timers } from "../../runtime/index.ts";

/** Digests for the backup take at most 1 % of the time. */
const PAUSE_FACTOR = 100;
/** The upload waits for the digest. After one that takes longer, no more are requested. */
const WAIT_MS_MAX = 1_000;

/**
 * An application's digest may hash its whole state, which is too expensive for every segment.
 * @returns a function that yields undefined while no digest is due, and if `digest` throws
 */
export function throttledDigest(
  stateMachine: Pick<StateMachine, "digest">,
  { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
): () => Promise<Digest | undefined> {
  let dueMs = Number.NEGATIVE_INFINITY;
  return async () => {
    const startMs = clock.monotonicMs();
    if (startMs < dueMs) return undefined;
    const timeout = Promise.withResolvers<undefined>();
    const cancel = timers.after(WAIT_MS_MAX, () => {
      dueMs = Number.POSITIVE_INFINITY;
      timeout.resolve(undefined);
    });
    try {
      return await Promise.race([stateMachine.digest(), timeout.promise]);
    } catch {
      // The log can be archived without it.
      return undefined;
    } finally {
      cancel();
      dueMs = Math.max(dueMs, startMs + PAUSE_FACTOR * (clock.monotonicMs() - startMs));
    }
  };
}
