import { createServer, type RequestListener, type Server, type ServerOptions } from "node:http";
import { createServer as createTlsServer, type Server as TlsServer } from "node:https";
import type { Socket } from "node:net";
import type { Address, Cancel, Logger, Timers } from "../../runtime/index.ts";
import type { HttpLimits } from "../http/limits.ts";
import { OpenSockets } from "../http/open-sockets.ts";
import { bind } from "./bind.ts";
import { type EncodeError, handleClientError, NOT_ENCRYPTED } from "./client-errors.ts";
import { type ClientTls, tlsOptions } from "./client-tls.ts";
import { PipeliningLimit } from "./pipelining.ts";

const DRAIN_STEP_MS = 20;

interface HttpPortDeps {
  readonly address: Address;
  readonly limits: HttpLimits;
  readonly tls?: ClientTls | undefined;
  readonly encodeError?: EncodeError;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** The socket of an HTTP listener, with its limits, its TLS certificate and its shutdown. */
export class HttpPort {
  readonly server: Server | TlsServer;
  readonly sockets: OpenSockets;
  readonly #deps: HttpPortDeps;

  constructor(deps: HttpPortDeps, serve: RequestListener) {
    const { limits, tls } = deps;
    // Node.js's own responses to a missing Host and an unknown Expect would bypass this limit.
    const pipelining = new PipeliningLimit(limits.pipelinedRequestsMax);
    const listener = pipelining.wrap((request, response) => {
      const lacksHost = request.httpVersion === "1.1" && request.headers.host === undefined;
      if (lacksHost) response.writeHead(400, { connection: "close" }).end();
      else serve(request, response);
    });
    const options: ServerOptions = {
      headersTimeout: limits.headersTimeoutMs,
      requestTimeout: limits.requestTimeoutMs,
      keepAliveTimeout: limits.keepAliveTimeoutMs,
      connectionsCheckingInterval: Math.min(5000, limits.headersTimeoutMs),
      requireHostHeader: false,
      noDelay: true,
      keepAlive: true,
    };
    const server = tls
      ? createTlsServer({ ...options, ...tlsOptions(tls) }, listener)
      : createServer(options, listener);
    server.maxConnections = limits.connectionsMax;
    server.timeout = limits.connectionTimeoutMs;
    this.server = server;
    this.sockets = new OpenSockets(server);
    this.#deps = deps;
    server.on(
      "checkExpectation",
      pipelining.wrap((_, response) => response.writeHead(417).end()),
    );
    server.on("clientError", (error: NodeJS.ErrnoException, socket: Socket) => {
      const writable = error.code === NOT_ENCRYPTED ? this.sockets.underlying(socket) : socket;
      handleClientError(error, writable, deps.encodeError);
    });
  }

  /** @throws the operating system's error, such as `EADDRINUSE` */
  async listen(): Promise<Address> {
    const { address, logger } = this.#deps;
    const bound = await bind(this.server, address);
    this.server.on("error", ({ message }) =>
      logger.log("error", "http_server_error", "The HTTP listener failed", { reason: message }),
    );
    return bound;
  }

  /** Affects only new connections. */
  reloadTls(tls: ClientTls | undefined): void {
    if (tls && "setSecureContext" in this.server) this.server.setSecureContext(tlsOptions(tls));
  }

  /** Stops accepting connections, and closes each one once it has no response pending. */
  async close(): Promise<void> {
    const stopped = new Promise((resolve) => this.server.close(resolve));
    let cancel: Cancel | undefined;
    const closeIdle = (): void => {
      this.server.closeIdleConnections();
      this.sockets.closeUnused();
      cancel = this.#deps.timers.after(DRAIN_STEP_MS, closeIdle);
    };
    closeIdle();
    await stopped;
    cancel?.();
  }
}
