export const SUPERVISOR_LIMITS = {
  /** The delay before the first restart of a failed command. It doubles with each failure. */
  restartMsMin: 500,
  restartMsMax: 30_000,
  /** A command that has served for this long no longer counts as failing. */
  stableMs: 60_000,
  /** The defaults of `--hang-timeout` and `--start-timeout`. */
  hangMs: 60_000,
  startMs: 600_000,
  /** An observation costs milliseconds of CPU time, so the interval grows with the instance's age. */
  observation: { intervalMsMin: 100, intervalMsMax: 1_000, shareOfAge: 1 / 20 },
  /** How long a planned stop or move waits for the writes of an instance that has ended. */
  settleWaitMs: 2_000,
  /** How long no instance starts after a request for a move. It outlasts the transfer's timeout. */
  moveMs: 20_000,
  /** When `run` prints why a start takes long, and a defect that an adoption would have ended. */
  slowStartMs: 30_000,
  defectMs: 3_000,
  /** After this many consecutive failures, another member takes the leadership. */
  failuresMax: 3,
  /** The time between SIGTERM and SIGKILL for processes that can no longer use the database. */
  fencedStopMs: 2_000,
  /** How long an instance stays suspended while its node tries to renew a lapsed lease. */
  suspensionMsMax: 5_000,
  /** How often a member asks the others for their reports. */
  surveyMs: 1_000,
  /** The pause after a member's request for the leadership. It doubles with each request. */
  takeoverMsMin: 2_000,
  takeoverMsMax: 300_000,
  /** How long a follower waits for a pause in the leader's first writes. */
  firstStart: { quietMs: 1_000, waitMsMax: 30_000, pollMs: 100 },
};
