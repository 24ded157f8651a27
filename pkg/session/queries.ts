import type { JsonObject } from "../base/index.js";
import { ReplicationError } from "../replication/index.js";
import type { CachedTransaction } from "./cached-results.js";
import { KeyLocks } from "./key-locks.js";
import { QUERY_LIMITS } from "./limits.js";
import type { RowFormat } from "./protocol.js";
import {
  type CommittedResult,
  OpenTransaction,
  type QueriesParts,
  type QueryTransaction,
  type TransactionOptions,
} from "./transaction.js";

/** Runs openCypher for front ends: each statement once, its effect as one command of the log. */
export class Queries {
  readonly #parts: QueriesParts;
  readonly #locks: KeyLocks;
  readonly #open = new Set<OpenTransaction>();
  readonly #retold = new Map<string, CachedTransaction>();
  #opening = 0;
  #lastId = 0;

  constructor(parts: QueriesParts) {
    this.#parts = parts;
    this.#locks = new KeyLocks(parts.timers);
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
      const position = await this.#parts.read(options);
      this.#lastId += 1;
      const own = { locks: this.#locks, open: this.#open, retold: this.#retold };
      const parts = { ...this.#parts, ...own, id: this.#lastId, options };
      return new OpenTransaction(parts, position);
    } finally {
      this.#opening -= 1;
    }
  }

  /** One statement as a transaction of its own, committed before its first record is handed out. */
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
    for (const transaction of [...this.#open]) transaction.rollback();
    await this.#parts.host.close();
  }
}
