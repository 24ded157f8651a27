import { type JsonValue, NO_POSITION, toLogIndex } from "../../../pkg/base/index.ts";
import { Coordinator } from "../../../pkg/database/txn/coordinator/coordinator.ts";
import { verdictError } from "../../../pkg/database/txn/coordinator/leader-gate.ts";
import { WriteHistory } from "../../../pkg/database/txn/coordinator/write-history.ts";
import { STORAGE_COMMAND_RULES, TransactionManager } from "../../../pkg/database/txn/index.ts";
import type { CommitClaim, CoordinatorRequest } from "../../../pkg/database/txn/protocol.ts";
import type { ReadLevel, Receipt } from "../../../pkg/replication/index.ts";
import type { Entry } from "../../../pkg/replication/ports/index.ts";
import { noMetrics, silentLogger } from "../../../pkg/runtime/index.ts";
import { systemClock, systemRandom, systemTimers } from "../../../pkg/runtime/node/index.ts";
import type { SqliteStorage } from "../../../pkg/storage/index.ts";

/**
 * The transaction layer of a standalone node whose log is an array.
 * @param log - the entries from index 1 on, each applied as it is appended
 */
export function localTransactions(storage: SqliteStorage, log: readonly Entry[]) {
  const history = new WriteHistory(
    {
      firstIndex: toLogIndex(1),
      get last() {
        return log.at(-1) ?? NO_POSITION;
      },
      read: (from, to) => log.slice(from - 1, to),
    },
    STORAGE_COMMAND_RULES.footprint,
  );
  const coordinator = new Coordinator({
    term: 1,
    clock: systemClock,
    floor: 0,
    hasPredecessor: false,
    log: {
      lastIndex: () => log.length,
      appliedIndex: () => log.length,
      writesSince: (snapshot, keys) => history.since(snapshot, keys),
      hasOnlyCommitsSince: () => false,
      whenApplied: (_, run) => run(),
    },
  });
  /** The levels of the read barriers so far. */
  const barriers: ReadLevel[] = [];
  const transactions = new TransactionManager({
    replicator: {
      read: async (level) => {
        barriers.push(level as ReadLevel);
        return storage.getWALPosition();
      },
      order: (_, { request }) =>
        new Promise((respond) =>
          coordinator.handle(request as unknown as CoordinatorRequest, false, (response) =>
            respond(response as unknown as JsonValue),
          ),
        ),
      mode: () => "standalone",
      isLeader: () => true,
      onEvent: () => () => {},
    },
    storage,
    nodeId: "local",
    clock: systemClock,
    timers: systemTimers,
    random: systemRandom,
    logger: silentLogger,
    metrics: noMetrics,
  });
  /** Appends a commit if the coordinator admits its claim. */
  const admit = (claim: JsonValue | undefined, append: () => Receipt): Receipt => {
    const admission = coordinator.admit(claim as unknown as CommitClaim);
    if (admission.verdict !== undefined) throw verdictError(admission.verdict);
    try {
      const receipt = append();
      admission.finish(receipt);
      return receipt;
    } catch (error) {
      admission.finish("refused");
      throw error;
    }
  };
  return { transactions, admit, barriers };
}
