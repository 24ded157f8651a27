import type { Position } from "../../base/index.ts";
import { type Clock, delay, type Timers } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import { ROUTING_RULES } from "../forwarding/rules.ts";

/** The pause between barriers. A node that doubts its own leadership refuses one at once. */
const PAUSE_MS = 25;

export interface RetriedRead {
  readonly deadlineMs: number;
  sendBarrier(timeoutMs: number): Promise<Position>;
  /** True once the caller has aborted the read, or the node is stopping. */
  isAbandoned(): boolean;
  hasLeader(): boolean;
}

/**
 * DR-44: repeats a barrier that failed for lack of a leader, until the read's deadline. The router
 * keeps each barrier only for the default timeout, so aborted reads do not accumulate in it.
 * @param first - the error of the first barrier
 */
export async function retryUntilDeadline(
  { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
  read: RetriedRead,
  first: ReplicationError,
): Promise<Position> {
  let cause = first;
  while (ROUTING_RULES.retriesRead(cause.code)) {
    await delay(timers, PAUSE_MS);
    const leftMs = Math.ceil(read.deadlineMs - clock.monotonicMs());
    if (leftMs <= 0 || read.isAbandoned()) break;
    try {
      return await read.sendBarrier(leftMs);
    } catch (error) {
      if (!(error instanceof ReplicationError)) throw error;
      // The last barrier times out before the router can report why there is no leader.
      if (clock.monotonicMs() >= read.deadlineMs && !read.hasLeader()) break;
      cause = error;
    }
  }
  throw cause;
}
