import type { FastifyReply, FastifyRequest } from "fastify";
import { InvariantViolation, withCanonicalIntegers } from "../../base/index.js";
import { ReplicationError } from "../../replication/errors.js";
import type { ReadResult, Receipt } from "../../service/index.js";
import type { JsonFormat } from "../../values/index.js";
import { admitResponse } from "./body-memory.js";
import { ClientDisconnected } from "./connection-signals.js";
import type { AdminContext } from "./context.js";
import { dialectOf } from "./dialect.js";
import { serializeResponse } from "./plain-data.js";
import { HttpError, retryAfterSeconds, toProblem, toReplicationError } from "./problem.js";

const JSON_TYPE = "application/json; charset=utf-8";

/**
 * The `Cache-Control` header of responses: caches may store a response but must revalidate it.
 * Without the header they may serve stale data.
 */
export const CACHE_CONTROL = "no-cache";

/** Sends a body that is already serialized as JSON. */
export function sendJsonText(reply: FastifyReply, status: number, text: string): void {
  sendVerbatim(reply, status, withCanonicalIntegers(text));
}

/** Sends JSON whose integer literals are already exact. */
export function sendVerbatim(
  reply: FastifyReply,
  status: number,
  text: string,
  type = JSON_TYPE,
): void {
  reply.code(status).header("content-type", type).header("cache-control", CACHE_CONTROL).send(text);
}

export function sendJson(reply: FastifyReply, status: number, value: unknown): void {
  sendJsonText(reply, status, JSON.stringify(value));
}

export function sendRead<T>(
  context: AdminContext,
  reply: FastifyReply,
  result: ReadResult<T>,
  {
    body = result.value,
    jsonFormat = "readable",
  }: { body?: unknown; jsonFormat?: JsonFormat } = {},
): void {
  const text = serializeResponse(body, jsonFormat);
  admitResponse(context, reply, text.length);
  reply
    .header("nornic-bookmark", result.bookmark)
    .header("nornic-served-by", context.service.nodeId);
  sendJsonText(reply, 200, text);
}

/**
 * Serializes a write's acknowledgement: its log index and term, its durability level, and whether
 * it came from the idempotency cache. The operation results are sent separately.
 */
export function receiptText(receipt: Receipt): string {
  return `{"index":${receipt.index},"term":${receipt.term},"durability":"${receipt.durability}","replayed":${receipt.replayed}}`;
}

/**
 * Sends an error as an RFC 9457 problem document.
 * @param wrote - whether the request may have written; decides the outcome of an unexpected error
 */
export function sendProblem(
  context: AdminContext,
  request: FastifyRequest,
  reply: FastifyReply,
  thrown: unknown,
  wrote: boolean,
): void {
  if (thrown instanceof InvariantViolation) {
    queueMicrotask(() => {
      throw thrown;
    });
  }
  const error = toReplicationError(thrown, wrote);
  const isExpected = error === thrown || thrown instanceof ClientDisconnected;
  if (!isExpected && error.cause !== undefined) {
    context.logger.log("error", "http_unexpected", "An HTTP request failed unexpectedly", {
      method: request.method,
      reason: thrown instanceof Error ? (thrown.stack ?? thrown.message) : String(thrown),
    });
  }
  if (reply.sent) return;
  const problem = toProblem(error, context.httpOf);
  const retryAfter = retryAfterSeconds(problem);
  if (retryAfter !== undefined) reply.header("retry-after", String(retryAfter));
  if (error.code === "UNAUTHENTICATED") reply.header("www-authenticate", 'Basic realm="nornic"');
  if (error instanceof HttpError && error.allow !== undefined) reply.header("allow", error.allow);
  // Keep the connection open and discard the rest of the body. Closing it while data is still
  // arriving would give the client a TCP reset instead of this response.
  if (error.code === "TOO_LARGE") reply.removeHeader("connection");
  if (context.closing.aborted) reply.header("connection", "close");
  const fields = dialectOf(request)?.errorFields(error);
  reply
    .code(problem.status)
    .header("nornic-served-by", context.service.nodeId)
    .header("content-type", fields ? JSON_TYPE : "application/problem+json; charset=utf-8")
    .header("cache-control", CACHE_CONTROL)
    .send(JSON.stringify({ ...fields, ...problem }));
}

/**
 * Redirects a write to the leader without attempting it here, if the leader's address is known. A
 * request with credentials is not redirected, because clients drop credentials on a redirect; this
 * node forwards that write to the leader itself.
 */
export async function redirectFromFollower(
  context: AdminContext,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<boolean> {
  if (request.headers.authorization !== undefined) return false;
  const { isLeader, leaderId } = await context.service.health();
  const isOtherLeader = !isLeader && leaderId !== null && leaderId !== context.service.nodeId;
  const http = isOtherLeader ? await context.findHttp(leaderId) : undefined;
  if (http === undefined) return false;
  redirect(request, reply, http);
  return true;
}

/**
 * Sends a 307 redirect to the leader. The new URL omits the `?redirect` parameter, so a target that
 * is not the leader forwards the write instead of redirecting again. This prevents a redirect loop
 * between two nodes that each consider the other the leader (FC-151).
 */
function redirect(request: FastifyRequest, reply: FastifyReply, http: string): void {
  const location = new URL(request.raw.url ?? "/", http);
  location.searchParams.delete("redirect");
  reply.code(307).header("location", location.href).send();
}

/** For `?redirect=true`: turns a `NOT_LEADER` error into a redirect to the leader. */
export async function redirectToLeader(
  context: AdminContext,
  request: FastifyRequest,
  reply: FastifyReply,
  error: unknown,
): Promise<boolean> {
  if (!(error instanceof ReplicationError) || error.code !== "NOT_LEADER") return false;
  const http = error.details.leader && (await context.findHttp(error.details.leader.id));
  if (http === undefined) return false;
  redirect(request, reply, http);
  return true;
}
