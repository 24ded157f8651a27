import type { OutgoingHttpHeaders, ServerResponse } from "node:http";
import type { FastifyReply } from "fastify";
import { deferred } from "../../base/index.js";
import type { Cancel, Timers } from "../../runtime/index.js";
import type { AdminContext } from "./context.js";

/**
 * A streaming response with backpressure. `write` waits for the socket to drain, and a client that
 * reads nothing for `stallMs` is disconnected.
 */
export class ResponseStream {
  readonly #response: ServerResponse;
  readonly #timers: Timers;
  readonly #stallMs: number;
  #cancelHeartbeat: Cancel = () => {};
  #open = true;

  constructor(
    response: ServerResponse,
    timers: Timers,
    options: { stallMs: number; heartbeatMs: number; heartbeat: string },
  ) {
    this.#response = response;
    this.#timers = timers;
    this.#stallMs = options.stallMs;
    // A `timeout` listener stops the server from destroying the socket of an idle stream.
    response.on("timeout", () => {});
    response.once("close", () => this.#stop());
    response.on("error", () => this.#stop());
    if (options.heartbeat !== "") this.#scheduleHeartbeat(options.heartbeatMs, options.heartbeat);
  }

  /** @returns false if the client disconnected or stalled for too long */
  async write(chunk: string | Uint8Array): Promise<boolean> {
    if (!this.#open) return false;
    if (this.#response.write(chunk)) return true;
    const drained = deferred();
    const wake = () => drained.resolve();
    this.#response.once("drain", wake).once("close", wake);
    const cancel = this.#timers.after(this.#stallMs, () => {
      this.#response.destroy();
      wake();
    });
    await drained.promise;
    cancel();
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
      if (this.#response.writableLength === 0) this.#response.write(text);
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
  const out = new ResponseStream(reply.raw, timers, { stallMs, heartbeatMs, heartbeat });
  reply.raw.writeHead(200, headers);
  return out;
}
