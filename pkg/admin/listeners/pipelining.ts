import type { RequestListener } from "node:http";
import type { Socket } from "node:net";

/**
 * Limits the requests that wait behind another one on their connection, and closes the connection
 * that has the most. Node.js creates several kilobytes of objects for a request of 30 bytes, and
 * keeps reading until responses accumulate.
 */
export function limitPipelining(queuedMax: number, listener: RequestListener): RequestListener {
  const queued = new Map<Socket, number>();
  let total = 0;
  const count = (socket: Socket, change: number): void => {
    const before = queued.get(socket);
    if (before === undefined) return;
    queued.set(socket, before + change);
    total += change;
  };
  const forget = (socket: Socket): void => {
    total -= queued.get(socket) ?? 0;
    queued.delete(socket);
  };
  return (request, response) => {
    // A response gets the socket when those before it have been sent.
    if (response.socket !== null) return listener(request, response);
    const { socket } = request;
    if (total >= queuedMax) {
      const [longest] = [...queued].reduce((most, one) => (one[1] > most[1] ? one : most));
      forget(longest.destroy());
    }
    if (socket.destroyed) return;
    if (!queued.has(socket)) {
      queued.set(socket, 0);
      socket.once("close", () => forget(socket));
    }
    count(socket, 1);
    response.once("socket", () => count(socket, -1));
    listener(request, response);
  };
}
