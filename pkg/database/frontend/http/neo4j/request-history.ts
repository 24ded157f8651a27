/**
 * A proxy that retries a request of an explicit transaction on another node reaches the same
 * transaction again. The node that holds it recognizes the retry by its request id.
 */

import { hash } from "node:crypto";
import type { Principal } from "../../../service/index.ts";
import { QueryError } from "../../../session/index.ts";
import type { Body } from "./result-body.ts";

/** A longer result is not kept for a retry. */
const RESULT_CHARS_MAX = 32_768;
/** The last responses of this many ended transactions are kept. */
const ENDED_MAX = 1_000;

interface Request {
  readonly action: string;
  readonly statement: string;
  readonly parameters: object;
  readonly requestId?: string | undefined;
}

/** The requests that one transaction has run, and the response to the latest. */
export class RequestHistory {
  hasEnded = false;
  readonly #transactionRequestId: string | undefined;
  readonly #seen = new Set<string>();
  #latest: { readonly signature: string; response: Promise<Body> | undefined } | undefined;

  /** @param transactionRequestId - that of the request that began the transaction */
  constructor(transactionRequestId: string | undefined) {
    this.#transactionRequestId = transactionRequestId;
  }

  /**
   * @returns undefined unless the request is a retry
   * @throws QueryError if it is one, and its response is not kept
   */
  responseTo(request: Request): Promise<Body> | undefined {
    const signature = this.#signatureOf(request);
    if (signature === undefined || !this.#seen.has(signature)) return undefined;
    const response = this.#latest?.signature === signature ? this.#latest.response : undefined;
    if (response === undefined) throw notKept(request.action === "commit");
    return response;
  }

  async record(request: Request, response: Promise<Body>): Promise<Body> {
    const signature = this.#signatureOf(request);
    if (signature === undefined) return response;
    const latest = { signature, response: response as Promise<Body> | undefined };
    this.#seen.add(signature);
    this.#latest = latest;
    try {
      const body = await response;
      if ((body.data?.length ?? 0) > RESULT_CHARS_MAX) latest.response = undefined;
      return body;
    } finally {
      if (this.hasEnded) {
        this.#seen.clear();
        this.#seen.add(signature);
      }
    }
  }

  /**
   * A request without a statement only resets the idle timeout. A client may send the transaction's
   * own request id with every statement, where it does not identify a retry.
   */
  #signatureOf({ action, statement, parameters, requestId }: Request): string | undefined {
    const isRepeatable = statement === "" || requestId === this.#transactionRequestId;
    if (requestId === undefined || (action === "run" && isRepeatable)) return undefined;
    return hash("sha256", JSON.stringify([requestId, action, statement, parameters]), "base64");
  }
}

interface EndedTransaction {
  readonly owner: Principal;
  readonly history: RequestHistory;
}

export class EndedTransactions {
  readonly #byId = new Map<string, EndedTransaction>();

  get(id: string): EndedTransaction | undefined {
    return this.#byId.get(id);
  }

  add(id: string, ended: EndedTransaction): void {
    this.#byId.set(id, ended);
    if (this.#byId.size > ENDED_MAX) this.#byId.delete(this.#byId.keys().next().value as string);
  }
}

function notKept(isCommitted: boolean): QueryError {
  const message = isCommitted
    ? "An earlier attempt of this request committed the transaction, and its result is not kept: read what it wrote"
    : "An earlier attempt of this request ran its statement, and the result is not kept: roll the transaction back and run it again";
  const code = "Neo.ClientError.Transaction.TransactionMarkedAsFailed";
  return new QueryError(code, message, undefined, isCommitted);
}
