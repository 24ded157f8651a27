import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { invariant } from "../../base/index.ts";
import type { PeerUser, Stream, StreamHandlers } from "../network.ts";
import { peerNames } from "./peer-names.ts";
import { peerUser } from "./socket-owner.ts";

/** Bytes that a socket buffers before `write` returns false. */
export const BUFFER_BYTES = 256 * 1024;

/** Idle time before TCP keepalive probes start. */
const KEEPALIVE_MS = 10_000;

/**
 * Adapts a socket to `Stream`. An error listener stays attached for the socket's whole lifetime
 * (FC-182).
 */
export class SocketStream implements Stream {
  readonly remote: string;
  readonly peerNames: readonly string[];
  readonly #socket: Socket;
  #handlers: StreamHandlers | undefined;
  #error: Error | undefined;
  #closed = false;

  constructor(socket: Socket) {
    this.#socket = socket;
    this.remote = remoteOf(socket);
    this.peerNames = socket instanceof TLSSocket ? peerNames(socket) : [];
    socket.pause();
    socket.setNoDelay(true);
    socket.setKeepAlive(true, KEEPALIVE_MS);
    socket.on("error", (error) => {
      this.#error ??= error;
    });
    socket.on("close", () => {
      this.#closed = true;
      this.#handlers?.onClose(this.#error);
    });
    // The protocol does not use half-open connections: a peer that has sent FIN reads no more.
    socket.on("end", () => void socket.destroy());
  }

  get pendingBytes(): number {
    return this.#socket.writableLength;
  }

  peerUser(alsoTrusted?: number): Promise<PeerUser> {
    return peerUser(this.#socket, alsoTrusted);
  }

  start(handlers: StreamHandlers): void {
    invariant(this.#handlers === undefined, "a stream is started once");
    this.#handlers = handlers;
    if (this.#closed) {
      queueMicrotask(() => handlers.onClose(this.#error));
      return;
    }
    this.#socket.on("data", (bytes: Uint8Array) => handlers.onData(bytes));
    this.#socket.on("drain", () => handlers.onDrain());
    this.#socket.resume();
  }

  write(bytes: Uint8Array): boolean {
    if (this.#socket.destroyed || this.#socket.writableEnded) return false;
    return this.#socket.write(bytes);
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

export function remoteOf(socket: Socket): string {
  return `${socket.remoteAddress ?? "unknown"}:${socket.remotePort ?? 0}`;
}
