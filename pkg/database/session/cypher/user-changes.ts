import type { Position } from "../../../base/index.ts";
import type { Service, UserInfo, UserRequest, UserTransaction } from "../../service/index.ts";
import { QueryError } from "./error.ts";
import { NO_SUMMARY, type Summary } from "./protocol.ts";
import type { QueryResult, TransactionOptions } from "./query-transaction.ts";

/** The user commands of one Cypher transaction. They take effect together, at its commit. */
export class UserChanges {
  /** Whether the transaction has run such a command. It may then not write to the graph. */
  isUsed = false;
  readonly #transaction: UserTransaction;
  readonly #options: TransactionOptions;

  constructor(begin: Service["beginUsers"], options: TransactionOptions) {
    const { client, requestId, timeoutMs, signal, durability, term } = options;
    const origin = client?.origin;
    this.#transaction = begin(client?.principal, {
      requestId,
      timeoutMs,
      signal,
      durability,
      term,
      origin,
    });
    this.#options = options;
  }

  list(): Promise<readonly UserInfo[]> {
    return this.#transaction.list();
  }

  /** The result is complete, so it stays readable if the change ends the client's own session. */
  async run(request: UserRequest): Promise<QueryResult> {
    if (this.#options.readOnly === true) throw readOnly();
    this.isUsed = true;
    const systemUpdates = await this.#transaction.add(request);
    const summary: Summary = {
      ...NO_SUMMARY,
      counters: { ...NO_SUMMARY.counters, systemUpdates },
    };
    return {
      columns: [],
      type: "s",
      ready: async () => {},
      fetch: async () => ({ rows: "", ends: [], summary }),
      discard: async () => summary,
    };
  }

  /** @returns undefined if nothing was written */
  commit(): Promise<Position | undefined> {
    return this.#transaction.commit();
  }
}

export function mixedTransaction(): QueryError {
  const message =
    "A transaction cannot change both users and the graph; it was rolled back. Run them in separate transactions";
  return new QueryError("Neo.ClientError.Transaction.ForbiddenDueToTransactionType", message);
}

export function readOnly(): QueryError {
  const message = "This transaction may only read: open it with access mode WRITE";
  return new QueryError("Neo.ClientError.Statement.AccessMode", message);
}
