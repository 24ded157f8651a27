/** Admission control for the bodies of requests. */

import type { IncomingMessage } from "node:http";
import type { FastifyReply, FastifyRequest } from "fastify";
import type { Awaitable } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { reserveHeap } from "../listeners/heap-admission.ts";
import { jsonSize } from "../memory/json-size.ts";
import { MEMORY_LIMITS } from "../memory/limits.ts";
import { executionBytes, isLargeRequest, type RequestMemory } from "../memory/request-memory.ts";
import { Reservation } from "../memory/reservation.ts";
import type { AdminContext } from "./context.ts";

const RESERVATIONS = new WeakMap<FastifyRequest, Reservation>();
/** The replies to the requests that may turn out to be large. Fastify gives a parser none. */
const REPLIES = new WeakMap<FastifyRequest, FastifyReply>();

/**
 * Reserves memory for a large body before it is read.
 * @throws ReplicationError `OVERLOADED`, also as a rejection
 */
export function admitBody(
  context: AdminContext,
  request: FastifyRequest,
  reply: FastifyReply,
): Awaitable<void> {
  const { largeBodyBytes, bodyBytesMax } = context.limits;
  const { memory } = context.service;
  const { headers } = request.raw;
  const isChunked = headers["transfer-encoding"] !== undefined;
  if (!isChunked && headers["content-length"] === undefined) return;
  const hasCoding = headers["content-encoding"] !== undefined;
  const isCompressed = memory !== undefined && hasCoding;
  const bytes = isChunked || isCompressed ? bodyBytesMax : Number(headers["content-length"]);
  if (hasCoding || bytes > MEMORY_LIMITS.smallContainers) REPLIES.set(request, reply);
  if (bytes <= largeBodyBytes || bytes > bodyBytesMax) return;
  if (memory === undefined) return reserveInFlight(context, request, reply, bytes);
  const reservation = openReservation(memory, reply);
  if (isChunked && !isCompressed) return meterChunks(request.raw, reservation, bodyBytesMax);
  return reservation.receive(bytes, bytes, MEMORY_LIMITS.waitMs);
}

function openReservation(memory: RequestMemory, reply: FastifyReply): Reservation {
  const reservation = new Reservation(memory);
  RESERVATIONS.set(reply.request, reservation);
  reply.raw.once("close", () => reservation.release());
  return reservation;
}

/**
 * Without a memory budget, a body counts as bytes in flight until it has been read. From then on,
 * the command built from it does.
 */
function reserveInFlight(
  { service: { admission } }: AdminContext,
  request: FastifyRequest,
  reply: FastifyReply,
  bytes: number,
): void {
  admission.reserve(bytes);
  let isHeld = true;
  const release = () => {
    if (isHeld) admission.unreserve(bytes);
    isHeld = false;
  };
  request.raw.once("end", release);
  reply.raw.once("close", release);
}

/** Most bodies of unknown length are small, so they reserve memory only as they grow. */
function meterChunks(body: IncomingMessage, reservation: Reservation, bytesMax: number): void {
  let bytes = 0;
  const onData = (chunk: Buffer | string): void => {
    bytes += chunk.length;
    const reserving = bytes > bytesMax ? undefined : reservation.receive(bytes, bytesMax);
    if (reserving === undefined) return;
    body.pause();
    const resume = (): void => void body.resume();
    reserving.then(resume, resume);
  };
  // Listening earlier would start the stream before the parser reads it.
  body.once("resume", () => body.on("data", onData));
}

/**
 * Reserves the memory for parsing and executing a large body, until the response has been sent.
 * @throws ReplicationError `TOO_LARGE` or `OVERLOADED`, also as a rejection
 */
export function admitExecution(
  { service: { memory } }: AdminContext,
  request: FastifyRequest,
  body: Buffer,
): Awaitable<void> {
  if (!isLargeRequest(body, jsonSize)) return;
  const reply = REPLIES.get(request);
  const { socket } = request.raw;
  // A reservation for a closed connection would never be released.
  if (reply === undefined || socket.destroyed)
    throw new ReplicationError("INVALID", "the connection closed before the request was executed");
  const size = jsonSize(body);
  if (memory !== undefined)
    return (RESERVATIONS.get(request) ?? openReservation(memory, reply)).execute(
      executionBytes(size),
    );
  const release = reserveHeap(size);
  // The response to a pipelined request emits no event when its connection closes.
  socket.setMaxListeners(0).once("close", release);
  reply.raw.once("close", () => {
    socket.off("close", release);
    release();
  });
}

/** Frees the body of a request whose response has been built, so that a slow reader holds only that. */
export function releaseBody(request: FastifyRequest): void {
  request.body = undefined;
  RESERVATIONS.get(request)?.release();
}
