export const SUPERVISOR_LIMITS = {
  /** The delay before the first restart of a failed command. It doubles with each failure. */
  restartMsMin: 500,
  restartMsMax: 30_000,
  /** A command that has run for this long no longer counts as failing. */
  stableMs: 60_000,
  /** After this many consecutive failures, another member takes the leadership. */
  failuresMax: 3,
  /** The time between SIGTERM and SIGKILL for processes that can no longer use the database. */
  fencedStopMs: 2_000,
  /** How long an instance stays suspended while its node tries to renew a lapsed lease. */
  suspensionMsMax: 5_000,
  /** How often a member without an instance asks the others for their reports. */
  surveyMs: 1_000,
  surveyTimeoutMs: 500,
  /** The pause after a member's request for the leadership. It doubles with each request. */
  takeoverMsMin: 2_000,
  takeoverMsMax: 300_000,
  /** How long a follower waits for a pause in the leader's first writes. */
  firstStart: { quietMs: 1_000, waitMsMax: 30_000, pollMs: 100 },
};
