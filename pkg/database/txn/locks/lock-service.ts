import type { JsonValue, LogIndex, Position } from "../../../base/index.js";
import {
  type Receipt,
  ReplicationError,
  type ReplicatorClient,
} from "../../../replication/index.js";
import type { Clock } from "../../../runtime/index.js";
import { Coordinator } from "../coordinator/coordinator.js";
import { verdictError } from "../coordinator/leader-gate.js";
import type { CommitClaim, CoordinatorRequest, CoordinatorResponse } from "../protocol.js";

/** Proposes a command. The claim goes to the leader with it, as `WriteOptions.claim`. */
export type Propose<R extends Position = Receipt> = (claim: JsonValue | undefined) => Promise<R>;

/** A coordinator as a transaction sees it. */
export interface LockService {
  /** True if the locks hold in the whole cluster. They then depend on the leader and on a lease. */
  readonly isClusterWide: boolean;
  request(request: CoordinatorRequest, timeoutMs: number): Promise<CoordinatorResponse>;
  /** @throws ReplicationError with `details.verdict` if the commit is not admitted */
  commit<R extends Position>(claim: CommitClaim, propose: Propose<R>): Promise<R>;
}

export function leaderLockService(replicator: Pick<ReplicatorClient, "order">): LockService {
  return {
    isClusterWide: true,
    request: async (request, timeoutMs) => {
      const args = { request: request as unknown as JsonValue, timeoutMs };
      const response = await replicator.order("coordinate", args, { timeoutMs });
      return response as unknown as CoordinatorResponse;
    },
    commit: (claim, propose) => propose(claim as unknown as JsonValue),
  };
}

/**
 * A coordinator for this node's transactions alone, for a cluster whose format level admits members
 * without one. It cannot see the log, so only version checks protect against other nodes' writes.
 */
export function localLockService(clock: Clock): LockService {
  let lastIndex = 0 as LogIndex;
  const coordinator = new Coordinator({
    term: 0,
    clock,
    floor: 0,
    hasPredecessor: false,
    log: {
      lastIndex: () => lastIndex,
      appliedIndex: () => lastIndex,
      writesSince: () => ({ index: 0, isComplete: true }),
      hasOnlyCommitsSince: () => false,
      whenApplied: (_, run) => run(),
    },
  });
  return {
    isClusterWide: false,
    request: (request) => new Promise((respond) => coordinator.handle(request, false, respond)),
    commit: async (claim, propose) => {
      const admission = coordinator.admit(claim);
      if (admission.verdict !== undefined) throw verdictError(admission.verdict);
      try {
        const receipt = await propose(undefined);
        if (receipt.index > lastIndex) lastIndex = receipt.index;
        admission.finish({ index: receipt.index });
        return receipt;
      } catch (error) {
        const isRefused = error instanceof ReplicationError && error.outcome === "not_applied";
        admission.finish(isRefused ? "refused" : "unknown");
        throw error;
      }
    },
  };
}
