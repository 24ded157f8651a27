import type { Duplex } from "node:stream";
import type { FastifyReply, FastifyRequest } from "fastify";
import { isError } from "../../base/built-ins.ts";
import { InvariantViolation, withCanonicalIntegers } from "../../base/index.ts";
import { ClientDisconnected } from "./connection-signals.ts";
import type { AdminContext } from "./context.ts";
import { dialectOf } from "./dialect.ts";
import { HttpError, retryAfterSeconds, toProblem, toReplicationError } from "./problem.ts";

const JSON_TYPE = "application/json; charset=utf-8";

/** Requires caches to revalidate. Without the header they may serve stale data. */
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
      reason: isError(thrown) ? (thrown.stack ?? thrown.message) : String(thrown),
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

/** Sends a problem document on a socket that has no Fastify reply, and closes it. */
export function endWithProblem(context: AdminContext, socket: Duplex, thrown: unknown): void {
  const problem = toProblem(toReplicationError(thrown, false), context.httpOf);
  const body = JSON.stringify(problem);
  socket.end(
    `HTTP/1.1 ${problem.status} ${problem.title}\r\nconnection: close\r\n` +
      `content-type: application/problem+json\r\ncontent-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
  );
}
