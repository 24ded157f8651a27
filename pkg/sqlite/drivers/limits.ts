export const DRIVER_LIMITS = {
  /** How long a call is repeated while the cluster is unavailable, in commit timeouts. */
  outageTimeouts: 3,
  pollMs: 25,
  /** How long a follower's plain BEGIN waits for the barrier that it requests with the lock. */
  earlyBarrierMs: 250,
  /** The shortest wait for the leader's lock, whose release by this thread may still be in transit. */
  busyMsMin: 100,
  /** How long a transaction that has not written keeps an asynchronous handle of its thread waiting. */
  yieldAfterMs: 100,
  /** How often a transaction that reads locally reports that it is not idle. Below `yieldAfterMs`. */
  activityMs: 50,
  /** How often a handle that waits for the setup logs the reason. */
  setupWarningMs: 10_000,
  /** How long a call waits for a node that is starting, or for the next one after a stop. */
  connectMs: 30_000,
  connectPollMs: 50,
  /** The interval of later attempts, while no call waits. */
  reconnectPollMs: 1_000,
  /** The calls of a launched thread before it asks for a pipe, whose creation starts a process. */
  callsBeforePipe: 20,
  /** How often the node checks that the event loop of a client responds. */
  probeMs: 1_000,
  /** How long a process whose launch has ended has between SIGTERM and SIGKILL. */
  orphanExitMs: 5_000,
  /** Compilations with which the double-quoted strings of one statement are located. */
  quoteProbesMax: 2_000,
} as const;
