import type { JsonValue, Position } from "../../../base/index.ts";
import type { Receipt, ReplicatorClient } from "../../../replication/index.ts";
import type { CommitClaim, CoordinatorRequest, CoordinatorResponse } from "../protocol.ts";

/** Proposes a command. The claim goes to the leader with it, as `WriteOptions.claim`. */
export type Propose<R extends Position = Receipt> = (claim: JsonValue | undefined) => Promise<R>;

/** A coordinator as a transaction sees it. */
export interface LockService {
  request(request: CoordinatorRequest, timeoutMs: number): Promise<CoordinatorResponse>;
  /** @throws ReplicationError with `details.verdict` if the commit is not admitted */
  commit<R extends Position>(claim: CommitClaim, propose: Propose<R>): Promise<R>;
}

export function leaderLockService(replicator: Pick<ReplicatorClient, "order">): LockService {
  return {
    request: async (request, timeoutMs) => {
      const args = { request: request as unknown as JsonValue, timeoutMs };
      const response = await replicator.order("coordinate", args, { timeoutMs });
      return response as unknown as CoordinatorResponse;
    },
    commit: (claim, propose) => propose(claim as unknown as JsonValue),
  };
}
