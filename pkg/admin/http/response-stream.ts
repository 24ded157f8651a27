import type { OutgoingHttpHeaders, ServerResponse } from "node:http";
import type { FastifyReply } from "fastify";
import type { Cancel, Timers } from "../../runtime/index.ts";
import { MEMORY_LIMITS } from "../memory/limits.ts";
import type { ClientHold } from "../memory/output-memory.ts";
import type { AdminContext } from "./context.ts";
import { downloadMemoryOf } from "./response-memory.ts";

/**
 * A streaming response with backpressure. `write` waits for the socket to drain, and a client that
 * reads nothing for `stallMs` is disconnected.
 */
export class ResponseStream {
  readonly #response: ServerResponse;
  readonly #timers: Timers;
  readonly #stallMs: number;
  readonly #hold: ClientHold | undefined;
  #isWithinChunk = false;
  #cancelHeartbeat: Cancel = () => {};
  #open = true;

  constructor(
    response: ServerResponse,
    timers: Timers,
    options: {
      stallMs: number;
      heartbeatMs: number;
      heartbeat: string;
      hold?: ClientHold | undefined;
    },
  ) {
    this.#response = response;
    this.#timers = timers;
    this.#stallMs = options.stallMs;
    this.#hold = options.hold;
    // A `timeout` listener stops the server from destroying the socket of an idle stream.
    response.on("timeout", () => {});
    response.once("close", () => this.#stop());
    response.on("error", () => this.#stop());
    if (options.heartbeat !== "") this.#scheduleHeartbeat(options.heartbeatMs, options.heartbeat);
  }

  /**
   * @param hold - the memory that this client keeps from others while it does not read
   * @returns false if the client disconnected or stalled for too long
   */
  async write(chunk: string | Uint8Array, hold = this.#hold): Promise<boolean> {
    const { chunkBytes } = MEMORY_LIMITS;
    if (chunk.length <= chunkBytes) return this.#write(chunk, hold);
    const bytes = typeof chunk === "string" ? Buffer.from(chunk) : chunk;
    this.#isWithinChunk = true;
    for (let at = 0; at < bytes.length; at += chunkBytes)
      if (!(await this.#write(bytes.subarray(at, at + chunkBytes), hold))) return false;
    this.#isWithinChunk = false;
    return true;
  }

  async #write(chunk: string | Uint8Array, hold: ClientHold | undefined): Promise<boolean> {
    if (!this.#open || this.#response.destroyed) return false;
    if (this.#response.write(chunk)) return true;
    const drained = Promise.withResolvers<void>();
    const wake = () => drained.resolve();
    this.#response.once("drain", wake).once("close", wake);
    const disconnect = (): void => {
      this.#response.destroy();
      wake();
    };
    const cancel = this.#timers.after(this.#stallMs, disconnect);
    const unwatch = hold?.watch(disconnect);
    await drained.promise;
    cancel();
    unwatch?.();
    this.#response.off("drain", wake).off("close", wake);
    return this.#open && !this.#response.destroyed;
  }

  end(): void {
    if (this.#open) this.#response.end();
    this.#stop();
  }

  #stop(): void {
    this.#open = false;
    this.#cancelHeartbeat();
  }

  #scheduleHeartbeat(everyMs: number, text: string): void {
    this.#cancelHeartbeat = this.#timers.after(everyMs, () => {
      if (!this.#open) return;
      if (this.#response.writableLength === 0 && !this.#isWithinChunk) this.#response.write(text);
      this.#scheduleHeartbeat(everyMs, text);
    });
  }
}

/**
 * Takes over a reply, and starts a 200 response whose body the caller streams.
 * @param heartbeat - written periodically, unless it is empty
 */
export function openStream(
  { limits, timers }: AdminContext,
  reply: FastifyReply,
  headers: OutgoingHttpHeaders,
  heartbeat = "",
): ResponseStream {
  reply.hijack();
  const { streamStallMs: stallMs, streamHeartbeatMs: heartbeatMs } = limits;
  const hold = downloadMemoryOf(reply);
  const out = new ResponseStream(reply.raw, timers, { stallMs, heartbeatMs, heartbeat, hold });
  reply.raw.writeHead(200, headers);
  return out;
}
