import type { JsonObject } from "../../../../base/index.ts";
import type { Principal } from "../../../service/index.ts";
import {
  type Queries,
  QueryError,
  type QueryTransaction,
  type TransactionOptions,
} from "../../../session/index.ts";
import type { HttpContext } from "../database-context.ts";
import { EndedTransactions, RequestHistory } from "./request-history.ts";
import { type Body, dataOf, type ResultShape, ROWS } from "./result-body.ts";

/** A request of an explicit transaction. It may come from another member, so it is a peer format. */
export interface TransactionRequest extends ResultShape {
  readonly id: string;
  readonly action: "run" | "commit" | "rollback";
  /** Empty if there is none. */
  readonly statement: string;
  readonly parameters: JsonObject;
  readonly readOnly: boolean;
  /** As authenticated by the node that received the request. */
  readonly principal: Pick<Principal, "name" | "role">;
  readonly requestId?: string | undefined;
}

interface OpenTransaction {
  readonly transaction: QueryTransaction;
  /** Aborts the transaction if the client disconnects during a request. */
  readonly control: AbortController;
  /** The principal that began the transaction. Other principals get a not-found error. */
  readonly owner: Principal;
  readonly history: RequestHistory;
  isBusy: boolean;
}

/**
 * The explicit transactions that this node holds open across HTTP requests. Each is rolled back
 * after its idle timeout.
 */
export class ExplicitTransactions {
  readonly #context: HttpContext;
  readonly #queries: Queries;
  readonly #open = new Map<string, OpenTransaction>();
  readonly #ended = new EndedTransactions();

  constructor(context: HttpContext, queries: Queries) {
    this.#context = context;
    this.#queries = queries;
  }

  async begin(id: string, owner: Principal, options: TransactionOptions): Promise<void> {
    const control = new AbortController();
    const history = new RequestHistory(options.requestId);
    let unsubscribe = () => {};
    const transaction = await this.#queries.begin({
      ...options,
      signal: control.signal,
      onEnd: () => {
        if (!this.#open.get(id)?.isBusy) this.#open.delete(id);
        history.hasEnded = true;
        unsubscribe();
      },
    });
    this.#open.set(id, { transaction, control, owner, history, isBusy: false });
    const grant = this.#context.service.authenticator.grantOf(owner);
    unsubscribe = grant.onRevoked(() => control.abort());
  }

  /**
   * Runs one request. A retry gets the response of the first attempt.
   * @returns the result, with the transaction's id and expiry time if it is still open; undefined if
   * the principal has no such transaction on this node
   */
  async perform(request: TransactionRequest): Promise<Body | undefined> {
    const open = this.#open.get(request.id);
    const known = open ?? this.#ended.get(request.id);
    if (known === undefined || !mayContinue(request.principal, known.owner)) return undefined;
    const repeated = known.history.responseTo(request);
    if (repeated !== undefined || open === undefined) return repeated;
    if (open.isBusy) throw busy();
    return open.history.record(request, this.#run(open, request));
  }

  /** Rolls the transaction back, even during a request. */
  abort({ id, principal }: Pick<TransactionRequest, "id" | "principal">): void {
    const open = this.#open.get(id);
    if (open !== undefined && mayContinue(principal, open.owner)) open.control.abort();
  }

  async #run(open: OpenTransaction, request: TransactionRequest): Promise<Body> {
    const { transaction, owner, history } = open;
    const { id } = request;
    open.isBusy = true;
    try {
      const body = await this.#execute(transaction, request);
      if (history.hasEnded) return body;
      const expires = new Date(transaction.expiresMs).toISOString().replace(/\.\d+/, "");
      return { ...body, transaction: { id, expires } };
    } catch (error) {
      // An error response has no `transaction` field, so the client considers the transaction
      // ended. Roll it back on the server too.
      await transaction.rollback();
      throw error;
    } finally {
      open.isBusy = false;
      if (history.hasEnded) {
        this.#open.delete(id);
        if (request.requestId !== undefined) this.#ended.add(id, { owner, history });
      }
    }
  }

  async #execute(transaction: QueryTransaction, request: TransactionRequest): Promise<Body> {
    if (request.action === "rollback") {
      await transaction.rollback();
      return {};
    }
    const data = request.statement === "" ? {} : await this.#query(transaction, request);
    if (request.action === "run") return data;
    return { ...data, bookmarks: [this.#context.service.bookmark(await transaction.commit())] };
  }

  async #query(transaction: QueryTransaction, request: TransactionRequest): Promise<Body> {
    const result = await transaction.run(request.statement, request.parameters, ROWS);
    // A read-only request must not write, even in a write transaction. Throwing here rolls the
    // transaction back.
    if (request.readOnly && result.type !== "r") {
      const message = "Writing is not allowed in read access mode; the transaction was rolled back";
      throw new QueryError("Neo.ClientError.Statement.AccessMode", message);
    }
    return dataOf(this.#context, request, result);
  }
}

/**
 * Whether `principal` may use a transaction that `owner` began. Tokens may share a name, so roles
 * are compared too: a read-only token must not continue a transaction that may write.
 */
function mayContinue(principal: TransactionRequest["principal"], owner: Principal): boolean {
  return principal.name === owner.name && (principal.role !== "read" || owner.role === "read");
}

function busy(): QueryError {
  const message = "Another request of this transaction is in progress: wait for its response";
  return new QueryError("Neo.ClientError.Transaction.TransactionAccessedConcurrently", message);
}
