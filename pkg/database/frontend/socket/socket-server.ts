import { createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer, type Server as TlsServer } from "node:tls";
import { bind } from "../../../admin/listeners/bind.ts";
import { type ClientTls, tlsOptions } from "../../../admin/listeners/client-tls.ts";
import { type Address, type Cancel, delay, type RuntimeDeps } from "../../../runtime/index.ts";

/** A protocol connection, as the socket server manages it. */
export interface ClientConnection {
  /** True if there is no work in flight that a shutdown should wait for. */
  readonly isIdle: boolean;
  /** Called every second to enforce the connection's timeouts. */
  check(nowMs: number): void;
  /** Closes the connection and rolls back its open transaction. Idempotent. */
  stop(): void;
}

export interface SocketServerDeps extends RuntimeDeps {
  /** Port 0 picks a free one. */
  readonly address: Address;
  /** The event name and message that are logged when the listening socket reports an error. */
  readonly failure: { readonly event: string; readonly text: string };
  readonly tls: ClientTls | undefined;
  /** ALPN protocol names. */
  readonly protocols?: string[];
  readonly connectionsMax: number;
  /** Grace period at shutdown for work in flight. */
  readonly drainMs: number;
  readonly connections: () => Iterable<ClientConnection>;
  /** @param isSecure - true for the TLS socket that wraps a previously accepted socket */
  readonly accept: (socket: Socket, isSecure: boolean) => void;
  /** Rejects and closes a socket that exceeds `connectionsMax`. */
  readonly refuse: (socket: Socket) => void;
}

const CHECK_MS = 1_000;
const DRAIN_STEP_MS = 20;

/**
 * A TCP listener for long-lived connections, with TLS upgrade, a connection limit and graceful
 * shutdown.
 */
export class SocketServer {
  readonly #deps: SocketServerDeps;
  readonly #server: Server;
  readonly #tls: TlsServer | undefined;
  readonly #sockets = new Set<Socket>();
  #cancelCheck: Cancel = () => {};
  #closed: Promise<void> | undefined;

  constructor(deps: SocketServerDeps) {
    this.#deps = deps;
    this.#server = createServer((socket) => this.#accept(socket));
    if (deps.tls === undefined) return;
    const { tls, protocols, accept } = deps;
    const options = { ...tlsOptions(tls), ...(protocols && { ALPNProtocols: protocols }) };
    this.#tls = createTlsServer(options, (socket) => {
      socket.on("error", () => socket.destroy());
      accept(socket, true);
    });
    this.#tls.on("tlsClientError", (_error, socket) => socket.destroy());
  }

  /** @throws the operating system's error, such as `EADDRINUSE` */
  async listen(): Promise<Address> {
    const { address, logger, failure } = this.#deps;
    const bound = await bind(this.#server, address);
    this.#server.on("error", ({ message }) =>
      logger.log("error", failure.event, failure.text, { reason: message }),
    );
    this.#check();
    return bound;
  }

  /** Upgrades an accepted socket to TLS. `accept` is called again with the TLS socket. */
  secure(socket: Socket): void {
    this.#tls?.emit("connection", socket);
  }

  /**
   * Replaces the TLS certificate and key for new connections. Open connections are not affected.
   */
  reloadTls(tls: ClientTls): void {
    this.#tls?.setSecureContext(tlsOptions(tls));
  }

  /**
   * Stops accepting, waits up to `drainMs` for work in flight, then closes the remaining
   * connections. Idempotent.
   */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    const { clock, timers, drainMs, connections } = this.#deps;
    const stopped = Promise.withResolvers<void>();
    this.#server.close(() => stopped.resolve());
    const endMs = clock.monotonicMs() + drainMs;
    while (this.#sockets.size > 0 && clock.monotonicMs() < endMs) {
      for (const connection of connections()) if (connection.isIdle) connection.stop();
      await delay(timers, DRAIN_STEP_MS);
    }
    this.#cancelCheck();
    for (const connection of connections()) connection.stop();
    for (const socket of this.#sockets) socket.destroy();
    await stopped.promise;
  }

  #check(): void {
    const { clock, timers, connections } = this.#deps;
    const nowMs = clock.monotonicMs();
    for (const connection of connections()) connection.check(nowMs);
    this.#cancelCheck = timers.after(CHECK_MS, () => this.#check());
  }

  #accept(socket: Socket): void {
    socket.on("error", () => socket.destroy());
    if (this.#sockets.size >= this.#deps.connectionsMax) {
      this.#deps.refuse(socket);
      return;
    }
    this.#sockets.add(socket);
    socket.on("close", () => this.#sockets.delete(socket));
    socket.setNoDelay(true);
    socket.setKeepAlive(true);
    this.#deps.accept(socket, false);
  }
}
