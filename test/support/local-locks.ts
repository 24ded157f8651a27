import type { LogIndex } from "../../pkg/base/index.ts";
import { Coordinator } from "../../pkg/database/txn/coordinator/coordinator.ts";
import { verdictError } from "../../pkg/database/txn/coordinator/leader-gate.ts";
import type { LockService } from "../../pkg/database/txn/locks/lock-service.ts";
import { ReplicationError } from "../../pkg/replication/index.ts";
import type { Clock } from "../../pkg/runtime/index.ts";

/** Locks that exclude only one node's transactions, so that only version checks see the others. */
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
