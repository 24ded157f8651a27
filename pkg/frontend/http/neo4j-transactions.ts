import type { Principal } from "../../service/index.js";
import {
  QUERY_LIMITS,
  type Queries,
  QueryError,
  type QueryTransaction,
} from "../../session/index.js";
import type { HttpContext } from "./context.js";
import { principalOf } from "./principal.js";
import { single } from "./request-options.js";
import type { Call } from "./route.js";
import { type Asked, transactionOptions } from "./statements.js";

/** Names the node that holds a transaction; clients send it back with each request of it. */
export const AFFINITY = "neo4j-cluster-affinity";

interface Shared {
  readonly transaction: QueryTransaction;
  /** Ends what it is doing when its client goes away meanwhile. */
  readonly control: AbortController;
  /** Who began it; others do not find it. */
  readonly owner: Principal;
  isBusy: boolean;
}

/** What an answer holds. */
export type Body = Readonly<Record<string, unknown>>;
type Work = (transaction: QueryTransaction) => Promise<Body>;

/** Transactions that are open between requests. They end by themselves when nothing is asked of them. */
export class SharedTransactions {
  readonly #context: HttpContext;
  readonly #queries: Queries;
  readonly #open = new Map<string, Shared>();

  constructor(context: HttpContext, queries: Queries) {
    this.#context = context;
    this.#queries = queries;
  }

  async begin(call: Call, asked: Asked, work: Work): Promise<Body> {
    const id = Buffer.from(this.#context.random.bytes(16)).toString("base64url");
    const control = new AbortController();
    const owner = principalOf(call.request) as Principal;
    let unsubscribe = () => {};
    const transaction = await this.#queries.begin({
      ...transactionOptions(this.#context, call, asked),
      signal: control.signal,
      onEnd: () => {
        this.#open.delete(id);
        unsubscribe();
      },
    });
    this.#open.set(id, { transaction, control, owner, isBusy: false });
    const grant = this.#context.service.authenticator.grantOf(owner);
    unsubscribe = grant.onRevoked(() => control.abort());
    return this.#work(call, id, work);
  }

  use(call: Call, work: Work): Promise<Body> {
    return this.#work(call, (call.request.params as { readonly id: string }).id, work);
  }

  /** @returns what the work does, and until when the transaction is open, if it still is */
  async #work(call: Call, id: string, work: Work): Promise<Body> {
    const { request, reply } = call;
    const { nodeId } = this.#context.service;
    reply.header(AFFINITY, Buffer.from(nodeId).toString("base64"));
    const shared = this.#open.get(id);
    if (shared === undefined || !mayContinue(principalOf(request), shared.owner))
      throw this.#notFound(call, id);
    if (shared.isBusy) throw busy();
    const { transaction, control } = shared;
    const gone = this.#context.signals.of(request);
    const end = () => control.abort();
    gone.addEventListener("abort", end, { once: true });
    shared.isBusy = true;
    try {
      const done = await work(transaction);
      if (!this.#open.has(id)) return done;
      const expires = new Date(transaction.expiresMs).toISOString().replace(/\.\d+/, "");
      return { ...done, transaction: { id, expires } };
    } catch (error) {
      // An answer that names no transaction tells the client that it has ended.
      transaction.rollback();
      throw error;
    } finally {
      shared.isBusy = false;
      gone.removeEventListener("abort", end);
    }
  }

  #notFound({ request }: Call, id: string): QueryError {
    const { service, httpOf } = this.#context;
    const holder = Buffer.from(single(request, AFFINITY) ?? "", "base64").toString("utf8");
    const address = holder === service.nodeId ? undefined : httpOf(holder);
    const reason =
      address === undefined
        ? `It has ended, after ${QUERY_LIMITS.idleMs / 1_000} s without a request for example, or another node holds it: send its requests to the node that began it`
        : `Node ${holder} holds it: send its requests to ${address}`;
    const message = `Transaction ${JSON.stringify(id)} is not on node ${service.nodeId}. ${reason}`;
    return new QueryError("Neo.ClientError.Request.Invalid", message);
  }
}

/** Tokens may share a name: one that only reads must not continue a transaction that may write. */
function mayContinue(principal: Principal | undefined, owner: Principal): boolean {
  return principal?.name === owner.name && (principal.role !== "read" || owner.role === "read");
}

function busy(): QueryError {
  const message = "A request of this transaction is under way: wait for its answer";
  return new QueryError("Neo.ClientError.Transaction.TransactionAccessedConcurrently", message);
}
