import { idempotencyKey } from "../../../../admin/http/headers.ts";
import { principalOf } from "../../../../admin/http/principal.ts";
import { toReplicationError } from "../../../../admin/http/problem.ts";
import type { RouteCall } from "../../../../admin/http/route.ts";
import { isError } from "../../../../base/built-ins.ts";
import {
  type ErrorData,
  fromErrorData,
  ReplicationError,
  toErrorData,
} from "../../../../replication/errors.ts";
import type { Principal } from "../../../service/index.ts";
import { type Queries, QueryError } from "../../../session/index.ts";
import type { HttpContext } from "../database-context.ts";
import { type StatementRequest, toHttpError, transactionOptions } from "../statements.ts";
import type { Body, ResultShape } from "./result-body.ts";
import { ExplicitTransactions, type TransactionRequest } from "./transactions.ts";

/** The header that names the node holding a transaction. Neo4j's clients echo it. */
export const AFFINITY = "neo4j-cluster-affinity";

/** The topics and `ForwardedResponse` are a peer format. */
const REQUEST = "http transaction";
const ABORT = "abort http transaction";

interface ForwardedResponse {
  /** Absent, like `error`, if there is no such transaction. */
  readonly body?: Body | undefined;
  readonly error?: ErrorData;
  /** The Neo4j status code of the error's cause. */
  readonly status?: string | undefined;
}

/** A statement may run for any time. The transport detects a node that has stopped. */
const FORWARD_TIMEOUT_MS = 7 * 24 * 3_600_000;
const ABORT_TIMEOUT_MS = 5_000;
/** A transaction id is 16 random bytes and the name of its node, each in base64url. */
const RANDOM_BYTES = 16;
const RANDOM_CHARS = 22;

/**
 * HT-42: passes each request of an explicit transaction to the node that holds it. Requests travel
 * over the cluster transport, because a member's HTTP address may be reachable only by clients.
 */
export class TransactionRouter {
  readonly #context: HttpContext;
  readonly #local: ExplicitTransactions;

  constructor(context: HttpContext, queries: Queries) {
    this.#context = context;
    this.#local = new ExplicitTransactions(context, queries);
  }

  /** Accepts the requests that other members forward to this node. */
  serveMembers(): void {
    const { memberCalls } = this.#context;
    memberCalls?.serve(REQUEST, (request: TransactionRequest) => this.#serve(request));
    memberCalls?.serve(ABORT, (request: TransactionRequest) => this.#local.abort(request));
  }

  async begin(call: RouteCall, parsed: StatementRequest, shape: ResultShape): Promise<Body> {
    const { random, service } = this.#context;
    const parts = [Buffer.from(random.bytes(RANDOM_BYTES)), Buffer.from(service.nodeId)];
    const id = parts.map((part) => part.toString("base64url")).join("");
    const options = transactionOptions(this.#context, call, parsed);
    await this.#local.begin(id, principalOf(call.request) as Principal, options);
    return this.#route(call, toRequest(call, id, "run", parsed, shape));
  }

  use(
    call: RouteCall,
    action: TransactionRequest["action"],
    parsed: StatementRequest,
    shape: ResultShape,
  ): Promise<Body> {
    const { id } = call.request.params as { readonly id: string };
    return this.#route(call, toRequest(call, id, action, parsed, shape));
  }

  async #route(call: RouteCall, request: TransactionRequest): Promise<Body> {
    const { service, signals } = this.#context;
    const holder =
      Buffer.from(request.id.slice(RANDOM_CHARS), "base64url").toString() || service.nodeId;
    const isLocal = holder === service.nodeId;
    call.reply.header(AFFINITY, Buffer.from(holder).toString("base64"));
    const disconnected = signals.of(call.request);
    const abort = () => (isLocal ? this.#local.abort(request) : this.#abortAt(holder, request));
    disconnected.addEventListener("abort", abort, { once: true });
    try {
      const body = await (isLocal ? this.#local.perform(request) : this.#forward(holder, request));
      if (body !== undefined) return body;
      throw notFound(request.id, holder, "It has ended, for example by its idle timeout");
    } finally {
      disconnected.removeEventListener("abort", abort);
    }
  }

  async #forward(holder: string, request: TransactionRequest): Promise<Body | undefined> {
    const [response] =
      (await this.#context.memberCalls?.call<ForwardedResponse>(
        holder,
        REQUEST,
        request,
        FORWARD_TIMEOUT_MS,
      )) ?? [];
    if (response !== undefined && "value" in response) return bodyOf(response.value);
    if (response?.failure !== "unreachable") throw this.#notForwarded(holder, request.id);
    if (request.action === "commit") throw commitUnknown(response.reason);
    this.#abortAt(holder, request);
    const message = `The node that holds the transaction is unavailable: ${response.reason}. Nothing was committed; run the transaction again`;
    throw new QueryError("Neo.TransientError.General.DatabaseUnavailable", message);
  }

  /** If this is lost, the idle timeout rolls the transaction back. */
  #abortAt(holder: string, { id, principal }: TransactionRequest): void {
    const { memberCalls } = this.#context;
    memberCalls?.call(holder, ABORT, { id, principal }, ABORT_TIMEOUT_MS).catch(() => {});
  }

  /** The holder is not a member, or has no HTTP interface. */
  #notForwarded(holder: string, id: string): QueryError {
    const { service, httpOf } = this.#context;
    const address = httpOf(holder);
    const reason =
      address === undefined
        ? "If a node of another cluster or region began it, send its requests there"
        : `Node ${holder} holds it: send its requests to ${address}`;
    return notFound(id, service.nodeId, reason);
  }

  async #serve(request: TransactionRequest): Promise<ForwardedResponse> {
    try {
      return { body: await this.#local.perform(request) };
    } catch (thrown) {
      const known = toHttpError(thrown);
      const error = toReplicationError(known, true);
      if (error !== known) {
        const reason = isError(thrown) ? (thrown.stack ?? thrown.message) : String(thrown);
        const message = "An HTTP request failed unexpectedly";
        this.#context.logger.log("error", "http_unexpected", message, { method: "POST", reason });
      }
      const status = error.cause instanceof QueryError ? error.cause.code : undefined;
      return { error: toErrorData(error), status };
    }
  }
}

function toRequest(
  { request }: RouteCall,
  id: string,
  action: TransactionRequest["action"],
  { statement, parameters, readOnly }: StatementRequest,
  shape: ResultShape,
): TransactionRequest {
  const { name, role } = principalOf(request) as Principal;
  const principal = { name, role };
  const requestId = idempotencyKey(request);
  return { id, action, statement, parameters, readOnly, principal, requestId, ...shape };
}

function bodyOf({ body, error, status }: ForwardedResponse): Body | undefined {
  if (error === undefined) return body;
  const { code, message, details } = fromErrorData(error);
  const cause = status === undefined ? undefined : { cause: new QueryError(status, message) };
  throw new ReplicationError(code, message, details, cause);
}

function notFound(id: string, node: string, reason: string): QueryError {
  const message = `Transaction ${JSON.stringify(id)} is not on node ${node}. ${reason}`;
  return new QueryError("Neo.ClientError.Request.Invalid", message);
}

function commitUnknown(reason: string): ReplicationError {
  return new ReplicationError("COMMIT_UNKNOWN", `the commit may have taken effect: ${reason}`, {
    hint: "read what it wrote, or run the transaction again under the request id of its first request",
  });
}
