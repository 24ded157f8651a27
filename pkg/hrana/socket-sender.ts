import type { Writable } from "node:stream";
import type { WebSocket } from "ws";
import type { HranaContext } from "./context.ts";

/** A longer wait would leave the client idle. */
const GATHERED_MESSAGES_MAX = 12;
/** A client that does not answer a ping within this time is not waited for until it does. */
const PONG_WAIT_MS = 5_000;

/** Small messages that leave in one system call. */
interface Group {
  readonly messages: Buffer[];
  bytes: number;
}

/** Sends the messages of one WebSocket in order, and disconnects a client that stops reading. */
export class SocketSender {
  readonly #context: HranaContext;
  readonly #socket: WebSocket;
  readonly #stream: Writable;
  /** The last group in the queue, until it is written. */
  #group: Group | undefined;
  #tail: Promise<void> = Promise.resolve();
  #unsentBytes = 0;
  #pings = 0;
  /** The waiting round trips, by the number of their ping. */
  readonly #roundTrips = new Map<number, () => void>();
  #answersPings = true;

  /** @param stream - the connection under `socket` */
  constructor(context: HranaContext, socket: WebSocket, stream: Writable) {
    this.#context = context;
    this.#socket = socket;
    this.#stream = stream;
  }

  /** Resolves when the message has left this process, or the socket has closed. */
  send(text: string): Promise<void> {
    const message = Buffer.from(text);
    this.#unsentBytes += message.length;
    const { chunkBytes } = this.#context.limits;
    if (message.length > chunkBytes) {
      this.#group = undefined;
      this.#tail = this.#tail.then(() => this.#write(message));
    } else if (this.#group === undefined || this.#group.bytes + message.length > chunkBytes) {
      const group = { messages: [message], bytes: message.length };
      this.#group = group;
      this.#tail = this.#tail.then(() => this.#writeGroup(group));
    } else {
      this.#group.messages.push(message);
      this.#group.bytes += message.length;
    }
    return this.#tail;
  }

  async writable(): Promise<void> {
    while (this.#unsentBytes > this.#context.limits.socketUnsentBytesMax) await this.#tail;
  }

  /** Resolves when the messages that the client has sent so far have been dispatched. */
  async roundTrip(): Promise<void> {
    const { timers } = this.#context;
    const socket = this.#socket;
    if (!this.#answersPings || socket.readyState !== socket.OPEN) return;
    if (this.#pings === 0) {
      socket.on("pong", (data) => this.#onPong(Number(String(data))));
      socket.once("close", () => this.#onPong(Infinity));
    }
    this.#pings += 1;
    const ping = this.#pings;
    const cancel = timers.after(PONG_WAIT_MS, () => {
      this.#onPong(ping);
      this.#answersPings = false;
    });
    socket.ping(String(ping));
    await new Promise<void>((resolve) => this.#roundTrips.set(ping, resolve));
    cancel();
    await new Promise<void>((resolve) => timers.soon(resolve));
  }

  /** A client may answer only the last of several pings. */
  #onPong(answered: number): void {
    this.#answersPings = true;
    for (const [ping, resolve] of this.#roundTrips) {
      if (!(ping <= answered)) break;
      this.#roundTrips.delete(ping);
      resolve();
    }
  }

  async #writeGroup(group: Group): Promise<void> {
    const { timers, limits } = this.#context;
    const socket = this.#socket;
    // Requests are read one per turn of the event loop, so wait while each turn adds a response.
    for (let seen = 0; seen < group.messages.length && seen < GATHERED_MESSAGES_MAX;) {
      seen = group.messages.length;
      await new Promise<void>((resolve) => timers.soon(resolve));
    }
    if (this.#group === group) this.#group = undefined;
    if (socket.readyState === socket.OPEN) {
      const last = group.messages.at(-1);
      const cancel = timers.after(limits.streamStallMs, () => socket.terminate());
      await new Promise((resolve) => {
        this.#stream.cork();
        for (const message of group.messages)
          socket.send(message, { binary: false }, message === last ? resolve : undefined);
        this.#stream.uncork();
      });
      cancel();
    }
    this.#unsentBytes -= group.bytes;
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
