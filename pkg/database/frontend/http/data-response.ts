import type { OutgoingHttpHeaders } from "node:http";
import type { FastifyReply, FastifyRequest } from "fastify";
import type { AdminContext } from "../../../admin/http/context.ts";
import { sendJsonText } from "../../../admin/http/response.ts";
import { openStream, type ResponseStream } from "../../../admin/http/response-stream.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import type { JsonFormat } from "../../../storage/values/index.ts";
import type { ReadResult, Receipt } from "../../service/index.ts";
import { serializeResponse } from "./plain-data.ts";

export function setBookmark(context: AdminContext, reply: FastifyReply, bookmark: string): void {
  reply.header("nornic-bookmark", bookmark).header("nornic-served-by", context.service.nodeId);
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
  setBookmark(context, reply, result.bookmark);
  sendJsonText(reply, 200, text);
}

/** A receipt without the operations' results, which are sent separately. */
export function receiptText(receipt: Receipt): string {
  return `{"index":${receipt.index},"term":${receipt.term},"durability":"${receipt.durability}","replayed":${receipt.replayed}}`;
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

export const NDJSON_TYPE = "application/x-ndjson; charset=utf-8";

/** Starts a stream of data, with the headers that have been set on the reply. */
export function streamData(
  context: AdminContext,
  reply: FastifyReply,
  type = NDJSON_TYPE,
  heartbeat = "",
): ResponseStream {
  reply
    .header("content-type", type)
    .header("cache-control", "no-store")
    .header("nornic-served-by", context.service.nodeId);
  return openStream(context, reply, reply.getHeaders() as OutgoingHttpHeaders, heartbeat);
}
