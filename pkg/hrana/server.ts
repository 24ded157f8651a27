import { type IncomingMessage, type ServerResponse, STATUS_CODES } from "node:http";
import type { Duplex } from "node:stream";
import { WebSocketServer } from "ws";
import type { AuthenticationPolicy, Authenticator } from "../admin/auth/authentication.ts";
import { Access, type AccessDeps } from "../admin/listeners/access.ts";
import type { ClientTls } from "../admin/listeners/client-tls.ts";
import { HttpPort } from "../admin/listeners/http-port.ts";
import { BudgetQueue } from "../admin/memory/budget-queue.ts";
import { byteBudget } from "../base/index.ts";
import type { Address, Random } from "../runtime/index.ts";
import { invalid } from "../sqlite/errors.ts";
import type { ResultRoom } from "../sqlite/session/result-room.ts";
import { BufferedFlags } from "./client-flags.ts";
import type { HranaContext, HranaNode } from "./context.ts";
import { DiscardedPragmas } from "./foreign-keys.ts";
import { HttpEndpoints } from "./http.ts";
import { HRANA_LIMITS, type HranaLimits } from "./limits.ts";
import { resultRoom } from "./memory.ts";
import { OpenStreams, type OpenStreamsDeps } from "./open-streams.ts";
import { encodeError, shuttingDown, statusOf } from "./responses.ts";
import { Semaphore } from "./semaphore.ts";
import { SocketSession } from "./websocket.ts";

/** In order of preference. Each version is a superset of the next. */
const SUBPROTOCOLS = ["hrana3", "hrana2", "hrana1"];

export interface HranaServerDeps extends AccessDeps, HranaNode, OpenStreamsDeps {
  readonly random: Random;
  readonly tls?: ClientTls | undefined;
  readonly limits?: Partial<HranaLimits> | undefined;
  readonly makeRoom?: HranaContext["makeRoom"];
}

/** Serves libSQL's protocol, Hrana, over HTTP and WebSocket on one port. */
export class HranaServer {
  readonly streams: OpenStreams;
  readonly #context: HranaContext;
  readonly #endpoints: HttpEndpoints;
  readonly #port: HttpPort;
  readonly #upgrader: WebSocketServer;
  readonly #sessions = new Set<SocketSession>();

  constructor(deps: HranaServerDeps) {
    const limits = { ...HRANA_LIMITS, ...deps.limits };
    this.streams = new OpenStreams(deps);
    this.#context = {
      ...deps,
      makeRoom: deps.makeRoom,
      limits,
      access: new Access(deps, "hrana"),
      discardedPragmas: new DiscardedPragmas(new BufferedFlags(deps.flagStore, deps.clock)),
      streams: this.streams,
      readBatches: new Semaphore(limits.readBatchesMax),
      parsing: new BudgetQueue(byteBudget(limits.parsedBytesMax), deps.timers),
      usedBytes: 0,
      isClosing: false,
      keepsTransactions: true,
    };
    this.#endpoints = new HttpEndpoints(this.#context);
    this.#port = new HttpPort({ ...deps, limits, encodeError }, (request, response) =>
      this.serve(request, response),
    );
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
    this.#port.server.on("upgrade", (request, socket, head) =>
      this.#onUpgrade(request, socket, head),
    );
  }

  get authenticator(): Authenticator {
    return this.#context.access.authenticator;
  }

  /** What the clients hold at present. */
  get usage(): { readonly bytes: number; readonly streams: number } {
    return { bytes: this.#context.usedBytes, streams: this.streams.all.size };
  }

  get resultRoom(): ResultRoom {
    return resultRoom(this.#context);
  }

  /** @throws the operating system's error, such as `EADDRINUSE` */
  listen(): Promise<Address> {
    return this.#port.listen();
  }

  serve(request: IncomingMessage, response: ServerResponse): void {
    void this.#endpoints.serve(request, response);
  }

  /** Closes the streams of revoked credentials. The certificate affects only new connections. */
  reload(authentication: AuthenticationPolicy, tls: ClientTls | undefined): void {
    this.#port.reloadTls(tls);
    this.authenticator.reload(authentication);
  }

  /**
   * Refuses new streams. Open transactions may finish within `transactionDrainMs`, and the requests
   * in flight within `drainMs`.
   */
  async close(): Promise<void> {
    const { timers, limits, access } = this.#context;
    const drained = Promise.withResolvers<void>();
    const cancels = [
      timers.after(limits.transactionDrainMs, () => drained.resolve()),
      timers.after(limits.drainMs, () => {
        drained.resolve();
        this.#port.sockets.destroyAll();
      }),
    ];
    this.#context.isClosing = true;
    this.streams.onEmpty = () => drained.resolve();
    this.#closeIdleStreams();
    if (this.streams.all.size > 0) await drained.promise;
    // An idle transaction may hold the lock for which a request in flight waits.
    this.#context.keepsTransactions = false;
    this.#closeIdleStreams();
    await this.#port.close();
    for (const cancel of cancels) cancel();
    // A forwarded request has no socket here, and may still be running.
    for (const { stream } of this.streams.all) stream.expire();
    access.close();
  }

  #closeIdleStreams(): void {
    this.#endpoints.close();
    for (const session of this.#sessions) session.closeIfIdle();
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
