import {
  type ByteBudget,
  byteBudget,
  partOfBudget,
  type QueryMemory,
} from "../../../base/index.js";
import { CypherEngine } from "../../../cypher/index.js";
import type { Clock } from "../../../runtime/index.js";
import { LOW_LATENCY_TUNING } from "../../../storage/cache/read-cache.js";
import { GraphSnapshots } from "../../../storage/sqlite/graph/graph-snapshots.js";
import { QUERY_LIMITS } from "../../limits.js";
import { HostedTransaction, type HostedTransactionDeps } from "../hosted-transaction.js";
import type { TransactionStart } from "../protocol.js";
import { terminated } from "../statement-run.js";

/** Attempts run one at a time, so they need no share of the total budget. */
const MEMORY: QueryMemory = {
  queryBytesMax: QUERY_LIMITS.inlineMemoryBytes,
  total: byteBudget(Infinity),
};

/** The calling thread's largest share of the read cache. */
const CACHE_SHARE = 1 / 4;

/** A Cypher engine without procedures, whose statements fail at their first pause. */
export class InlineEngine {
  readonly #reads: HostedTransactionDeps;
  /** They have no cache: a write reads whole records, and would only pay for following its commits. */
  readonly #writes: HostedTransactionDeps;

  constructor(path: string, clock: Clock, readCache: ByteBudget) {
    this.#writes = {
      engine: new CypherEngine(),
      snapshots: new GraphSnapshots(path),
      memory: MEMORY,
      clock,
      importDir: null,
      checkpoint: () => {
        throw terminated();
      },
    };
    const budget = partOfBudget(readCache, Math.floor(readCache.bytesMax * CACHE_SHARE));
    this.#reads = {
      ...this.#writes,
      snapshots: new GraphSnapshots(path, budget, LOW_LATENCY_TUNING),
    };
  }

  begin(start: TransactionStart): HostedTransaction {
    return new HostedTransaction(start.readOnly ? this.#reads : this.#writes, start);
  }

  /** Closes the connections to the database file. The next statement reopens it. */
  release(): void {
    this.#reads.snapshots.release();
    this.#writes.snapshots.release();
  }
}
