import { invalid } from "../../admin/invalid-field.ts";
import { parseRequestId, type RequestId } from "../../base/index.ts";
import { roundId } from "../../replication/attempt.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Clock } from "../../runtime/index.ts";
import type { CachedRequest } from "../../storage/index.ts";

/** @throws ReplicationError `INVALID` if the string is not a valid request id */
export function toRequestId(text: string | undefined): RequestId | undefined {
  if (text === undefined) return undefined;
  const id = parseRequestId(text);
  if (id !== undefined) return id;
  throw invalid("requestId", "1 to 128 printable ASCII characters");
}

export type FindRequest = (requestId: string) => Promise<CachedRequest | undefined>;

/**
 * Makes the retry of a request that has left the idempotency window fail before it runs again. It
 * might otherwise see its own effects, and report another result without a commit.
 */
export function refusingArchived(find: FindRequest, clock: Clock): FindRequest {
  return async (requestId) => {
    const found = await find(requestId);
    if (found?.archivedUntilMs === undefined || found.ok) return found;
    if (clock.wallMs() > found.archivedUntilMs) return undefined;
    throw new ReplicationError(found.code, found.message);
  };
}

/** Looks up the last outcome of a request id and its rounds. It omits the refusals of attempts. */
export async function findOutcome(
  find: FindRequest,
  id: string,
): Promise<CachedRequest | undefined> {
  let last = await find(id);
  for (let round = 2; last?.ok === false; round += 1) {
    const next = await find(roundId(id, round));
    if (next === undefined) break;
    last = next;
  }
  return last;
}
