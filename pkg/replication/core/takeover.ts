/** What a leader knows about how soon a peer could serve as its successor. */
export interface Candidate {
  readonly lastContactAt: number;
  readonly stopping: boolean;
  /** From its last heartbeat response; null before the first. */
  readonly applyDelayMs: number | null;
}

interface Timing {
  readonly tickMs?: number | undefined;
  readonly ticks: { readonly heartbeatTicks: number };
}

/**
 * DR-23: estimates how long callers would wait for this successor. Missed heartbeats count too,
 * because a node that replicates in its application's thread cannot report that it is blocked.
 */
export function takeoverDelayMs(peer: Candidate, now: number, options: Timing): number {
  const overdueTicks = Math.max(0, now - peer.lastContactAt - 2 * options.ticks.heartbeatTicks);
  return (peer.applyDelayMs ?? 0) + overdueTicks * (options.tickMs ?? 10);
}
