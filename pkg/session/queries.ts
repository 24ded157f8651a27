import { type JsonObject, TransientMap } from "../base/index.js";
import { ReplicationError } from "../replication/index.js";
import { QUERY_LIMITS } from "./limits.js";
import type { RowFormat } from "./protocol.js";
import type { CommittedResult, QueryTransaction, TransactionOptions } from "./query-transaction.js";
import { terminated } from "./refusals.js";
import { OpenTransaction, type QueriesParts } from "./transaction.js";

/** Runs openCypher for the front ends. A transaction's writes become one command of the log. */
export class Queries {
  readonly #parts: QueriesParts;
  readonly #open = new TransientMap<number, OpenTransaction>();
  readonly #locks = { isClusterWide: false };
  #opening = 0;
  #lastId = 0;

  constructor(parts: QueriesParts) {
    this.#parts = parts;
  }

  /** `options.signal` ends the transaction, too. */
  async begin(options: TransactionOptions = {}): Promise<QueryTransaction> {
    const open = this.#open.size + this.#opening;
    if (open >= QUERY_LIMITS.transactionsMax) {
      const message = `${open} transactions are open, which is the most`;
      throw new ReplicationError("OVERLOADED", message, { retryAfterMs: 1_000 });
    }
    this.#opening += 1;
    try {
      const { level = this.#parts.readLevel, after, timeoutMs, signal } = options;
      const position = await this.#parts.read(level, { after, timeoutMs, signal });
      if (signal?.aborted) throw terminated();
      this.#lastId += 1;
      const id = this.#lastId;
      const onEnd = () => void this.#open.delete(id);
      const deps = { ...this.#parts, id, options, locks: this.#locks, onEnd };
      const transaction = new OpenTransaction(deps, position);
      this.#open.set(id, transaction);
      return transaction;
    } finally {
      this.#opening -= 1;
    }
  }

  /** Runs a statement in autocommit. It is committed before its first record is returned. */
  async run(
    text: string,
    parameters: JsonObject,
    format: RowFormat,
    options: TransactionOptions = {},
  ): Promise<CommittedResult> {
    const transaction = await this.begin({ ...options, isStatement: true });
    return transaction.runAlone(text, parameters, format);
  }

  async close(): Promise<void> {
    this.#parts.onClose?.();
    // Closing must not depend on the leader, which may be unreachable. Leases free the locks then.
    for (const transaction of [...this.#open.values()]) void transaction.rollback();
    await this.#parts.host.close();
  }
}
