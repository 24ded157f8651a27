import type { IncomingMessage, RequestListener, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from "fastify";
import { once } from "../../base/once.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Address, Timers } from "../../runtime/index.ts";
import { Access } from "../listeners/access.ts";
import type { ClientTls } from "../listeners/client-tls.ts";
import { HttpPort } from "../listeners/http-port.ts";
import { receiveBody } from "../listeners/receive-body.ts";
import { admitExecution } from "./body-memory.ts";
import { ConnectionSignals } from "./connection-signals.ts";
import { ConsoleFiles } from "./console-files.ts";
import type { AdminContext } from "./context.ts";
import { addCorsHeaders } from "./cors.ts";
import { dialectOf } from "./dialect.ts";
import { readJsonBody } from "./json-body.ts";
import { HTTP_LIMITS, type HttpLimits } from "./limits.ts";
import { isBrowserNavigation, type OriginPolicy } from "./origin-guard.ts";
import { PathTable } from "./path-table.ts";
import { declarePrincipal } from "./principal.ts";
import { sendJson, sendProblem } from "./response.ts";
import { meterResponses } from "./response-memory.ts";
import { type HttpApi, NO_SCHEMAS } from "./route.ts";
import { EventSockets } from "./routes/events.ts";
import { handleUnmatched } from "./unmatched.ts";

export interface ListenerDeps
  extends OriginPolicy,
    Pick<AdminContext, "service" | "timers" | "random" | "logger" | "metricsText">,
    Partial<Pick<AdminContext, "httpOf" | "lastHttpOf" | "findHttp" | "authenticator">> {
  /** The listen address. Port 0 selects a free port. */
  readonly address: Address;
  readonly tls?: ClientTls | undefined;
  readonly limits?: Partial<HttpLimits> | undefined;
  /** Addresses or CIDR ranges of proxies whose `X-Forwarded-For` is trusted. */
  readonly trustedProxies?: readonly string[] | undefined;
  /** Serves the web console to browsers at `/`. */
  readonly servesConsole?: boolean | undefined;
  /** Sees each request before the routes, and returns true if it serves it. */
  readonly intercept?:
    | ((request: IncomingMessage, response: ServerResponse) => boolean)
    | undefined;
}

export interface HttpServer {
  /** @throws the operating system's error, such as `EADDRINUSE` */
  listen(): Promise<Address>;
  /** Serves a connection that another server has accepted. */
  accept(socket: Socket): void;
  /** Affects only new connections. */
  reloadTls(tls: ClientTls): void;
  /**
   * Shuts down gracefully: stops accepting connections, refuses new requests with `SHUTTING_DOWN`,
   * ends streams, and lets requests in flight finish. After `drainMs`, pending writes fail with
   * `COMMIT_UNKNOWN`, and shortly afterwards the remaining sockets are destroyed. Idempotent.
   */
  close(): Promise<void>;
}

/** Parsing a body of this size blocks the event loop long enough to delay other requests. */
const LARGE_BODY_BYTES = 1024 * 1024;

/** The discovery document served at `/`. */
const DISCOVERY = {
  name: "nornic-replication",
  routes: "/openapi.json",
  health: "/health",
  metrics: "/metrics",
};

export async function createListener(deps: ListenerDeps, api: HttpApi): Promise<HttpServer> {
  const server = new FastifyHttpServer(deps);
  await server.prepare(api);
  return server;
}

class FastifyHttpServer implements HttpServer {
  readonly #deps: ListenerDeps;
  readonly #context: AdminContext;
  readonly #closing = new AbortController();
  readonly #port: HttpPort;
  readonly #app: FastifyInstance;
  readonly #events: EventSockets;

  constructor(deps: ListenerDeps) {
    const { service, timers, random, logger, metricsText } = deps;
    const { authenticator = service.authenticator } = deps;
    const limits = { ...HTTP_LIMITS, ...deps.limits };
    this.#deps = deps;
    this.#context = {
      service,
      authenticator,
      timers,
      random,
      logger,
      metricsText,
      limits,
      signals: new ConnectionSignals(authenticator),
      closing: this.#closing.signal,
      paths: new PathTable(),
      access: new Access({ ...deps, service: { audit: service.audit, authenticator } }, "http"),
      httpOf: deps.httpOf ?? (() => undefined),
      lastHttpOf: deps.lastHttpOf ?? deps.httpOf ?? (() => undefined),
      findHttp: deps.findHttp ?? deps.httpOf ?? (() => undefined),
    };
    this.#events = new EventSockets(this.#context);
    let listener: RequestListener = () => {};
    this.#port = new HttpPort({ ...deps, limits }, (request, response) => {
      if (!deps.intercept?.(request, response)) listener(request, response);
    });
    this.#app = fastify({
      logger: false,
      return503OnClosing: false,
      exposeHeadRoutes: true,
      schemaController: NO_SCHEMAS,
      routerOptions: {
        maxParamLength: limits.pathParameterCharsMax,
        ignoreTrailingSlash: true,
      },
      frameworkErrors: (error, request, reply) =>
        sendProblem(this.#context, request, reply as FastifyReply, error, false),
      // The port handles these errors.
      clientErrorHandler: () => {},
      serverFactory: (handler) => {
        listener = handler;
        return this.#port.server as Server;
      },
    });
    this.#port.server.on("upgrade", (request, socket, head) =>
      this.#events.onUpgrade(request, socket, head),
    );
  }

  /** Registers the parsers, hooks and routes. Call before `listen`. */
  async prepare(api: HttpApi): Promise<void> {
    const app = this.#app;
    const context = this.#context;
    app.removeAllContentTypeParsers();
    const scheduler = new BodyScheduler(context.timers);
    for (const type of [
      "application/json",
      ...(api.jsonTypes ?? []),
      /^application\/[\w.-]+\+json(;|$)/i,
    ]) {
      app.addContentTypeParser(type, (request, _payload, done) => {
        const announced = Number(request.raw.headers["content-length"] ?? 0);
        const { bodyBytesMax } = context.limits;
        const checkSize = (bytes: number): void => {
          if (bytes > bodyBytesMax) throw bodyTooLarge();
        };
        const onBody = (body: Buffer): void => {
          const read = (): void => readBody(context, request, body, done);
          if (body.length < LARGE_BODY_BYTES) scheduler.batch(read);
          else scheduler.runExclusive(read);
        };
        if (announced > bodyBytesMax) done(bodyTooLarge());
        else receiveBody(request.raw, checkSize, onBody, done);
      });
    }
    declarePrincipal(app);
    meterResponses(app, context);
    app.addHook("onRequest", (request, reply, done) => {
      if (context.access.guard.hasOrigins) addCorsHeaders(context.access.guard, reply);
      const rejection = context.access.guard.check(request.raw.headers);
      if (rejection !== undefined) sendProblem(context, request, reply, rejection, false);
      // Fastify would parse the body before its not-found handler, without sign-in or admission.
      else if (request.is404) handleUnmatched(context, request, reply);
      else done();
    });
    app.setErrorHandler((error, request, reply) =>
      sendProblem(context, request, reply, error, false),
    );
    api.addRoutes(app, context);
    this.#addRootRoutes(api);
    context.paths.add("GET", "/openapi.json");
    let description: Promise<unknown> | undefined;
    app.get("/openapi.json", async (_request, reply) => {
      description ??= import("./openapi.ts").then(({ describeApi }) => describeApi(context, api));
      sendJson(reply, 200, await description);
      return reply;
    });
    await app.ready();
  }

  /** Serves the discovery document at `/`, or the console if a browser opens that address. */
  #addRootRoutes(api: HttpApi): void {
    const { servesConsole } = this.#deps;
    const files = servesConsole ? new ConsoleFiles() : undefined;
    this.#app.get("/", async (request, reply) => {
      const isPage = isBrowserNavigation(request.raw.headers);
      if (isPage && (await files?.send("index.html", request, reply))) return reply;
      sendJson(reply, 200, { ...DISCOVERY, ...api.discovery?.(request) });
      return reply;
    });
    if (files === undefined) return;
    // The address of Neo4j Browser. A relative target keeps the path prefix of a proxy.
    this.#app.get("/browser", (request, reply) =>
      reply.redirect(request.url.startsWith("/browser/") ? "../" : "./"),
    );
    this.#app.get<{ Params: { file: string } }>("/console/:file", async (request, reply) => {
      const { file } = request.params;
      // The page's relative URLs resolve only from `/`.
      const isSent = file !== "index.html" && (await files.send(file, request, reply));
      if (!isSent) handleUnmatched(this.#context, request, reply);
      return reply;
    });
  }

  listen(): Promise<Address> {
    return this.#port.listen();
  }

  accept(socket: Socket): void {
    this.#port.server.emit("connection", socket);
    socket.resume();
  }

  reloadTls(tls: ClientTls): void {
    this.#port.reloadTls(tls);
  }

  readonly close = once(() => this.#close());

  async #close(): Promise<void> {
    const { limits, signals, timers } = this.#context;
    this.#closing.abort(new Error("the node is shutting down"));
    this.#events.close();
    if (this.#port.server.listening) {
      const cancels = [
        timers.after(limits.drainMs, () =>
          signals.abortAll(new Error("the node is shutting down")),
        ),
        timers.after(limits.drainMs + limits.forceCloseMs, () => {
          this.#events.terminate();
          this.#port.sockets.destroyAll();
        }),
      ];
      await this.#port.close();
      for (const cancel of cancels) cancel();
    }
    await this.#app.close();
  }
}

function bodyTooLarge(): ReplicationError {
  return new ReplicationError("TOO_LARGE", "the body is too large");
}

/** Calls `done` synchronously, unless the body is compressed or waits for memory. */
function readBody(
  context: AdminContext,
  request: FastifyRequest,
  bytes: Buffer,
  done: (error: Error | null, body?: unknown) => void,
): void {
  try {
    const body = readJsonBody(
      request.raw.headers,
      bytes,
      context.limits,
      dialectOf(request)?.parseBody,
      (plain) => admitExecution(context, request, plain),
    );
    if (body instanceof Promise) body.then((read) => done(null, read), done);
    else done(null, body);
  } catch (error) {
    done(error as Error);
  }
}

/** Schedules the parsing and handling of received request bodies on the event loop. */
class BodyScheduler {
  readonly #timers: Timers;
  readonly #small: (() => void)[] = [];
  #last: Promise<void> = Promise.resolve();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /**
   * Queues a small request body. The queued bodies are handled together, in order, at the end of
   * this event loop iteration. Handling many requests with no system call in between saves about 10
   * % of this thread's time.
   */
  batch(read: () => void): void {
    if (this.#small.push(read) > 1) return;
    this.#timers.soon(() => {
      for (const next of this.#small.splice(0)) next();
    });
  }

  /**
   * Parses at most one large body per event loop iteration, so that health checks and small
   * requests are not starved.
   */
  runExclusive(read: () => void): void {
    const next = () => new Promise<void>((go) => this.#timers.soon(go));
    this.#last = this.#last.then(read).then(next, next);
  }
}
