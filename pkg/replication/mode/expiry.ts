import { ReplicationError } from "../errors.ts";

/**
 * The admin action by which the client reports the `calls` whose deadline has passed. Before it
 * responds, the node refuses those that wait for an attempt.
 */
export const EXPIRE_ACTION = "expire writes";

/** The error for a write whose deadline passed before its first attempt. */
export function expiredUnsent(code: "NO_LEADER" | "OVERLOADED"): ReplicationError {
  const message = "the write was not applied: it timed out before it was sent to a leader";
  const hint = "retry, or raise the timeout";
  return new ReplicationError(code, message, { retryAfterMs: 100, hint });
}
