import type { WebSocket } from "ws";
import type { HranaContext } from "./context.js";

/** Sends the messages of one WebSocket in order, and disconnects a client that stops reading. */
export class SocketSender {
  readonly #context: HranaContext;
  readonly #socket: WebSocket;
  #tail: Promise<void> = Promise.resolve();
  #unsentBytes = 0;

  constructor(context: HranaContext, socket: WebSocket) {
    this.#context = context;
    this.#socket = socket;
  }

  /** Resolves when the message has left this process, or the socket has closed. */
  send(text: string): Promise<void> {
    const message = Buffer.from(text);
    this.#unsentBytes += message.length;
    this.#tail = this.#tail.then(() => this.#write(message));
    return this.#tail;
  }

  async writable(): Promise<void> {
    while (this.#unsentBytes > this.#context.limits.socketUnsentBytesMax) await this.#tail;
  }

  /** Fragments distinguish a slow client from a stalled one. */
  async #write(message: Buffer): Promise<void> {
    const { timers, limits } = this.#context;
    const socket = this.#socket;
    for (
      let at = 0;
      at < message.length && socket.readyState === socket.OPEN;
      at += limits.chunkBytes
    ) {
      const end = at + limits.chunkBytes;
      const options = { binary: false, fin: end >= message.length };
      const cancel = timers.after(limits.streamStallMs, () => socket.terminate());
      await new Promise((resolve) => socket.send(message.subarray(at, end), options, resolve));
      cancel();
    }
    this.#unsentBytes -= message.length;
  }
}
