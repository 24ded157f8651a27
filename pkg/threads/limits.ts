/** The limits of the worker pool. Durations are in milliseconds. */
export const POOL_LIMITS = {
  /** Worker threads, including terminated ones that have not exited yet. */
  workersMax: 8,
  /** Unanswered calls per worker. */
  callsMax: 8_192,
  /** Calls that run inside each other's checkpoints on one worker. */
  nestingMax: 16,
  /** How often the pool inspects its workers while calls are pending. */
  monitorMs: 20,
  /** How long a call keeps its worker while others wait, before they are served at a checkpoint. */
  preemptMs: 20,
  /** A call that has run this long occupies its worker: new work goes to another one. */
  occupiedMs: 50,
  /**
   * If every worker has a call that has run this long, a spare worker starts. Until it is ready,
   * new work is served at the checkpoints of such a call.
   */
  longCallMs: 250,
  /** A canceled call that has not returned after this long is rejected by the pool. */
  cancelMs: 500,
  /** A worker is terminated if such a call then reaches no checkpoint for this long. */
  terminateMs: 750,
  /** A worker that does not answer a broadcast within this time is terminated. */
  broadcastMs: 5_000,
  /** How long the pool waits for a terminated worker to exit. Native code cannot be interrupted. */
  exitMs: 2_000,
  /** A worker with pending calls is stuck after this long without a checkpoint or event loop turn. */
  stuckMs: 10_000,
  /** An idle worker ends after one to two such periods, unless it is the only one. */
  idleMs: 30_000,
} as const;

export type PoolLimits = Readonly<Record<keyof typeof POOL_LIMITS, number>>;
