import { invalid } from "../../admin/invalid-field.js";
import { parseRequestId, type RequestId } from "../../base/index.js";
import type { CachedRequest } from "../../storage/index.js";

/** @throws ReplicationError `INVALID` if the string is not a valid request id */
export function toRequestId(text: string | undefined): RequestId | undefined {
  if (text === undefined) return undefined;
  const id = parseRequestId(text);
  if (id !== undefined) return id;
  throw invalid("requestId", "1 to 128 printable ASCII characters");
}

export type FindRequest = (requestId: string) => Promise<CachedRequest | undefined>;

/**
 * Looks up the last outcome of a request id. The replicator resubmits a request whose id was refused
 * before as `id~2`, `id~3` and so on.
 */
export async function findOutcome(
  find: FindRequest,
  id: string,
): Promise<CachedRequest | undefined> {
  let last = await find(id);
  for (let round = 2; last?.ok === false; round += 1) {
    const next = await find(`${id}~${round}`);
    if (next === undefined) break;
    last = next;
  }
  return last;
}
