import { messageOf } from "../../base/message-of.ts";
import { ReplicationError } from "../errors.ts";
import { TransportError } from "../ports/index.ts";

const RETRY_AFTER_MS = 1_000;

/**
 * Maps a failed call to the leader to an error: the outcome is unknown unless the request was never
 * sent.
 * @param name - the node's display name
 */
export function toLeaderCallError(name: string, error: unknown): ReplicationError {
  const reason = messageOf(error);
  if (!(error instanceof TransportError && error.isUnsent))
    return new ReplicationError("COMMIT_UNKNOWN", `${name} did not answer: ${reason}`);
  return new ReplicationError(
    "NO_LEADER",
    `${name}, the last known leader, is unreachable: ${reason}`,
    {
      retryAfterMs: RETRY_AFTER_MS,
    },
  );
}
