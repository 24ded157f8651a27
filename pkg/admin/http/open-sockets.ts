import type { Server } from "node:http";
import type { Server as TlsServer } from "node:https";
import type { Socket } from "node:net";

/**
 * Tracks all sockets of a server, including those that Node's `closeIdleConnections` misses:
 * preconnected sockets without a request, and sockets still in the TLS handshake.
 */
export class OpenSockets {
  readonly #all = new Set<Socket>();
  readonly #readable = new Set<Socket>();

  constructor(server: Server | TlsServer) {
    track(this.#all, server, "connection");
    track(this.#readable, server, "setSecureContext" in server ? "secureConnection" : "connection");
  }

  /** Closes the connections that have never sent a byte. */
  closeUnused(): void {
    for (const socket of this.#readable) if (socket.bytesRead === 0) socket.destroy();
  }

  /**
   * Returns the TCP socket under a TLS socket whose handshake failed, so that a plaintext error can
   * be sent.
   */
  underlying(socket: Socket): Socket {
    const { remoteAddress, remotePort } = socket;
    const isSamePeer = (one: Socket) =>
      one.remotePort === remotePort && one.remoteAddress === remoteAddress;
    return [...this.#all].find(isSamePeer) ?? socket;
  }

  destroyAll(): void {
    for (const socket of this.#all) socket.destroy();
  }
}

function track(sockets: Set<Socket>, server: Server | TlsServer, event: string): void {
  server.on(event, (socket: Socket) => {
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
  });
}
