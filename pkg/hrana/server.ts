import { type IncomingMessage, STATUS_CODES } from "node:http";
import type { Duplex } from "node:stream";
import { WebSocketServer } from "ws";
import type { AuthenticationPolicy } from "../admin/auth/authentication.js";
import { makeServer } from "../admin/http/make-server.js";
import { OpenSockets } from "../admin/http/open-sockets.js";
import { bind } from "../admin/listeners/bind.js";
import { type ClientTls, tlsOptions } from "../admin/listeners/client-tls.js";
import type { Address, Random } from "../runtime/index.js";
import { invalid } from "../sqlite/errors.js";
import type { ResultRoom } from "../sqlite/session/result-room.js";
import type { ConnectionSource } from "../sqlite/session/types.js";
import { Access, type AccessDeps } from "./access.js";
import type { HranaContext } from "./context.js";
import { DiscardedPragmas } from "./foreign-keys.js";
import { HttpEndpoints, statusOf } from "./http.js";
import { HRANA_LIMITS, type HranaLimits } from "./limits.js";
import { resultRoom } from "./memory.js";
import { encodeError } from "./responses.js";
import { shuttingDown } from "./stream.js";
import { SocketSession } from "./websocket.js";

/** In order of preference. Each version is a superset of the next. */
const SUBPROTOCOLS = ["hrana3", "hrana2", "hrana1"];

export interface HranaServerDeps extends AccessDeps {
  readonly source: ConnectionSource;
  readonly random: Random;
  readonly tls?: ClientTls | undefined;
  readonly limits?: Partial<HranaLimits> | undefined;
  readonly makeRoom?: HranaContext["makeRoom"];
}

/** Serves libSQL's protocol, Hrana, over HTTP and WebSocket on one port. */
export class HranaServer {
  readonly #deps: HranaServerDeps;
  readonly #context: HranaContext;
  readonly #endpoints: HttpEndpoints;
  readonly #server: ReturnType<typeof makeServer>;
  readonly #sockets: OpenSockets;
  readonly #upgrader: WebSocketServer;
  readonly #sessions = new Set<SocketSession>();

  constructor(deps: HranaServerDeps) {
    const { source, timers, random, makeRoom } = deps;
    const limits = { ...HRANA_LIMITS, ...deps.limits };
    const access = new Access(deps);
    this.#deps = deps;
    this.#context = {
      source,
      timers,
      random,
      makeRoom,
      limits,
      access,
      discardedPragmas: new DiscardedPragmas(timers),
      usedBytes: 0,
      openStreams: 0,
      isClosing: false,
    };
    this.#endpoints = new HttpEndpoints(this.#context);
    this.#server = makeServer(
      (request, response) => void this.#endpoints.serve(request, response),
      limits,
      deps.tls,
    );
    this.#sockets = new OpenSockets(this.#server);
    this.#upgrader = new WebSocketServer({
      noServer: true,
      clientTracking: false,
      maxPayload: limits.bodyBytesMax,
      // Pongs would accumulate for a client that does not read.
      autoPong: false,
      // Each local read is then counted before the next message starts another.
      allowSynchronousEvents: false,
      handleProtocols: (offered) => SUBPROTOCOLS.find((name) => offered.has(name)) ?? false,
    });
    this.#server.on("upgrade", (request, socket, head) => this.#onUpgrade(request, socket, head));
  }

  /** What the clients hold at present. */
  get usage(): { readonly bytes: number; readonly streams: number } {
    return { bytes: this.#context.usedBytes, streams: this.#context.openStreams };
  }

  get resultRoom(): ResultRoom {
    return resultRoom(this.#context);
  }

  /** @throws the operating system's error, such as `EADDRINUSE` */
  async listen(): Promise<Address> {
    const { address, logger } = this.#deps;
    const bound = await bind(this.#server, address);
    this.#server.on("error", ({ message }) =>
      logger.log("error", "http_server_error", "The Hrana listener failed", { reason: message }),
    );
    return bound;
  }

  /** Closes the streams of revoked credentials. The certificate affects only new connections. */
  reload(authentication: AuthenticationPolicy, tls: ClientTls | undefined): void {
    if (tls && "setSecureContext" in this.#server) this.#server.setSecureContext(tlsOptions(tls));
    this.#context.access.reload(authentication);
  }

  /** Lets the requests in flight finish for `drainMs`, and rolls back open transactions. */
  async close(): Promise<void> {
    const { timers, limits, access } = this.#context;
    this.#context.isClosing = true;
    const stopped = new Promise((resolve) => this.#server.close(resolve));
    const cancel = timers.after(limits.drainMs, () => this.#sockets.destroyAll());
    this.#sockets.closeUnused();
    // An idle transaction may hold the lock for which a request in flight waits.
    this.#endpoints.close();
    for (const session of this.#sessions) session.closeIfIdle();
    await stopped;
    cancel();
    this.#endpoints.close();
    this.#context.discardedPragmas.close();
    access.close();
  }

  #onUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    socket.on("error", () => socket.destroy());
    try {
      this.#context.access.checkOrigin(request);
      if (this.#context.isClosing) throw shuttingDown();
      const offered = request.headers["sec-websocket-protocol"]?.split(",");
      if (offered?.some((name) => SUBPROTOCOLS.includes(name.trim())) === false)
        throw invalid(`the subprotocol must be one of ${SUBPROTOCOLS.join(", ")}`);
    } catch (error) {
      const status = statusOf(error);
      const headers = "connection: close\r\ncontent-type: application/json";
      const response = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${headers}\r\n\r\n${encodeError(error)}`;
      socket.end(response, () => socket.destroy());
      return;
    }
    this.#upgrader.handleUpgrade(request, socket, head, (webSocket) => {
      const session = new SocketSession(this.#context, webSocket, request);
      this.#sessions.add(session);
      webSocket.once("close", () => this.#sessions.delete(session));
    });
  }
}
