/** Counts the responses of all routes against the node's memory budget. */

import { Readable } from "node:stream";
import type { FastifyInstance, FastifyReply } from "fastify";
import type { Cancel } from "../../runtime/index.ts";
import { MEMORY_LIMITS } from "../memory/limits.ts";
import type { ClientHold, Download } from "../memory/output-memory.ts";
import { releaseBody } from "./body-memory.ts";
import type { AdminContext } from "./context.ts";

const DOWNLOADS = new WeakMap<FastifyReply, ClientHold>();

/** Holds the memory of every large response until its client has received it. Call before adding routes. */
export function meterResponses(app: FastifyInstance, context: AdminContext): void {
  const { memory } = context.service;
  if (memory === undefined) return;
  app.addHook("onSend", (request, reply, payload, done) => {
    const isLarge = typeof payload === "string" && payload.length > MEMORY_LIMITS.smallBytes;
    if (!isLarge || request.method === "HEAD") return done(null, payload);
    const signal = context.signals.of(request);
    if (signal.aborted) return done(null, payload);
    // Any other method may have written, and must report that.
    if (request.method === "GET" && memory.output.isOverdrawn)
      return done(memory.exhausted("the result was not sent"));
    const body = Buffer.from(payload);
    releaseBody(request);
    done(null, heldBody(reply, body, memory.output.hold(body.length), signal));
  });
}

/** @param signal - of the connection: a pipelined response gets no event when that closes */
function heldBody(
  reply: FastifyReply,
  body: Buffer,
  hold: ClientHold,
  signal: AbortSignal,
): Buffer | Readable {
  const { chunkBytes } = MEMORY_LIMITS;
  const disconnect = (): void => void reply.request.raw.socket.destroy();
  let unwatch: Cancel = hold.watch(disconnect);
  let rest = body;
  const end = (): void => {
    signal.removeEventListener("abort", end);
    unwatch();
    hold.release();
  };
  signal.addEventListener("abort", end);
  reply.raw.once("close", end);
  if (body.length <= chunkBytes) return body;
  reply.header("content-length", body.length);
  return new Readable({
    read(): void {
      unwatch();
      if (!signal.aborted) unwatch = hold.watch(disconnect);
      const chunk = rest.subarray(0, chunkBytes);
      // An idle connection may still refer to its last response.
      rest = rest.length > chunkBytes ? rest.subarray(chunkBytes) : Buffer.alloc(0);
      this.push(chunk.length === 0 ? null : chunk);
    },
  });
}

/**
 * Reserves the buffers of a download for as long as its handler runs.
 * @throws ReplicationError `OVERLOADED`
 */
export async function withDownloadMemory(
  { service, signals }: AdminContext,
  kind: Download,
  reply: FastifyReply,
  handle: () => void | Promise<void>,
): Promise<void> {
  const hold = await service.memory?.output.reserveDownload(kind, signals.of(reply.request));
  if (hold !== undefined) DOWNLOADS.set(reply, hold);
  try {
    await handle();
  } finally {
    hold?.release();
  }
}

export const downloadMemoryOf = (reply: FastifyReply): ClientHold | undefined =>
  DOWNLOADS.get(reply);
