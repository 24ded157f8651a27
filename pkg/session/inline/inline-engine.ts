import { byteBudget, type QueryMemory } from "../../base/index.js";
import { CypherEngine } from "../../cypher/index.js";
import type { Clock } from "../../runtime/index.js";
import { GraphSnapshots } from "../../storage/index.js";
import { HostedTransaction, type HostedTransactionDeps } from "../hosted-transaction.js";
import { QUERY_LIMITS } from "../limits.js";
import type { TransactionStart } from "../protocol.js";
import { terminated } from "../statement-run.js";

/** Attempts run one at a time, so they need no share of the total budget. */
const MEMORY: QueryMemory = {
  queryBytesMax: QUERY_LIMITS.inlineMemoryBytes,
  total: byteBudget(Infinity),
};

/** A Cypher engine without procedures or a read cache, whose statements fail at their first pause. */
export class InlineEngine {
  readonly #deps: HostedTransactionDeps;

  constructor(path: string, clock: Clock) {
    this.#deps = {
      engine: new CypherEngine(),
      snapshots: new GraphSnapshots(path),
      memory: MEMORY,
      clock,
      importDir: null,
      checkpoint: () => {
        throw terminated();
      },
    };
  }

  begin(start: TransactionStart): HostedTransaction {
    return new HostedTransaction(this.#deps, start);
  }

  /** Closes the connections to the database file. The next statement reopens it. */
  release(): void {
    this.#deps.snapshots.release();
  }
}
