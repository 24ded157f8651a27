import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import type { Socket } from "node:net";

/** The queued requests of a connection that run at once. They keep running if it is closed. */
export const RUNNING_MAX = 64;

interface Queue {
  length: number;
  /** Starts each of the requests beyond `RUNNING_MAX`. */
  readonly unstarted: (() => void)[];
}

/**
 * Limits the requests that wait behind another one on their connection, and closes the connection
 * that has the most. Node.js creates several kilobytes of objects for a request of 30 bytes, and
 * keeps reading until responses accumulate.
 */
export class PipeliningLimit {
  readonly #queuedMax: number;
  /** Includes a destroyed socket until its `close` event, at which Node.js frees its requests. */
  readonly #queues = new Map<Socket, Queue>();
  #total = 0;
  /** The socket that was destroyed to make room, until its `close` event. */
  #evicted: Socket | undefined;

  constructor(queuedMax: number) {
    this.#queuedMax = queuedMax;
  }

  wrap(listener: RequestListener): RequestListener {
    return (request, response) => {
      // A response gets the socket when those before it have been sent.
      if (response.socket !== null) return listener(request, response);
      const { socket } = request;
      if (this.#total >= this.#queuedMax) this.#evicted ??= this.#longest().destroy();
      // Node.js reads from all sockets that have data before it emits any `close` event.
      if (this.#total >= 2 * this.#queuedMax) socket.destroy();
      if (socket.destroyed) discardFurtherRequests(socket);
      else this.#enqueue(socket, response, () => listener(request, response));
    };
  }

  #longest(): Socket {
    return [...this.#queues].reduce((most, one) =>
      one[1].length > most[1].length ? one : most,
    )[0];
  }

  #enqueue(socket: Socket, response: ServerResponse, start: () => void): void {
    const queue = this.#queues.get(socket) ?? this.#addQueue(socket);
    queue.length += 1;
    this.#total += 1;
    response.once("socket", () => {
      if (socket.destroyed) return;
      queue.length -= 1;
      this.#total -= 1;
      queue.unstarted.shift()?.();
    });
    if (queue.length > RUNNING_MAX) queue.unstarted.push(start);
    else start();
  }

  #addQueue(socket: Socket): Queue {
    const queue: Queue = { length: 0, unstarted: [] };
    this.#queues.set(socket, queue);
    socket.once("close", () => {
      this.#total -= queue.length;
      queue.unstarted.length = 0;
      this.#queues.delete(socket);
      if (this.#evicted === socket) this.#evicted = undefined;
    });
    return queue;
  }
}

interface Parser {
  onIncoming(request: IncomingMessage & { upgrade: boolean }): number;
}

/**
 * Drops the requests in the rest of the 64 KiB that were read. Node.js queues them even on a
 * destroyed socket, and has no public means to stop its parser.
 */
function discardFurtherRequests({ parser }: Socket & { parser?: Parser | null }): void {
  if (!parser) return;
  parser.onIncoming = (request) => {
    request.upgrade = false;
    return 0;
  };
}
