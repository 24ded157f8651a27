import { createServer as createHttpServer, type Server as HttpServer } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { createWebSocketStream, WebSocketServer } from "ws";
import { OriginGuard, type OriginPolicy } from "../../../admin/http/origin-guard.ts";
import type { ClientTls } from "../../../admin/listeners/client-tls.ts";
import type { Address, Cancel, RuntimeDeps } from "../../../runtime/index.ts";
import {
  type Authenticator,
  peerOf,
  type ReplicationError,
  type RequestMemory,
} from "../../service/index.ts";
import { SocketServer } from "../socket/socket-server.ts";
import { BoltConnection } from "./connection.ts";
import { BOLT_LIMITS, type BoltLimits } from "./limits.ts";
import type { QueryRunner } from "./session.ts";
import { MAGIC } from "./versions.ts";

export interface BoltServerDeps extends RuntimeDeps, OriginPolicy {
  readonly runner: QueryRunner;
  readonly authenticator: Authenticator;
  /** The listen address. Port 0 selects a free port. */
  readonly address: Address;
  /** Enables TLS on the same port. The first byte shows whether a client uses it. */
  readonly tls?: ClientTls | undefined;
  /**
   * With TLS enabled, plaintext clients are disconnected before they authenticate, unless this is
   * `optional`.
   */
  readonly tlsLevel?: "required" | "optional" | undefined;
  readonly limits?: Partial<BoltLimits> | undefined;
  /** Absent if the node has no memory budget. */
  readonly memory?: RequestMemory | undefined;
}

const TLS_HANDSHAKE = 0x16;

/** Bolt over TCP, TLS and WebSocket on one port. */
export class BoltServer {
  readonly #deps: BoltServerDeps;
  readonly #limits: BoltLimits;
  readonly #server: SocketServer;
  readonly #http: HttpServer;
  readonly #webSockets: WebSocketServer;
  readonly #connections = new Set<BoltConnection>();
  /** The timeouts of the sockets in their handshake, by `socketKey`. */
  readonly #handshakeTimeouts = new Map<string, Cancel>();
  #opened = 0;

  constructor(deps: BoltServerDeps) {
    this.#deps = deps;
    this.#limits = { ...BOLT_LIMITS, ...deps.limits };
    this.#webSockets = new WebSocketServer({
      noServer: true,
      maxPayload: this.#limits.frameBytesMax,
    });
    this.#server = new SocketServer({
      ...deps,
      tls: deps.tls,
      ...this.#limits,
      failure: { event: "bolt_server_error", text: "The Bolt listener failed" },
      connections: () => this.#connections,
      accept: (socket, isSecure) => (isSecure ? this.#sniff(socket, true) : this.#accept(socket)),
      refuse: (socket) => socket.destroy(),
    });
    const guard = new OriginGuard(deps, deps.address.host, deps.authenticator);
    this.#http = createHttpServer((request, response) => {
      const rejection = guard.check(request.headers);
      if (rejection !== undefined) return forbid(request.socket, rejection);
      response.writeHead(426, {
        "Content-Type": "text/plain",
        Upgrade: "websocket",
        Connection: "close",
      });
      response.end(
        "This port serves Bolt over TCP and WebSocket. Use the HTTP port for HTTP requests.\n",
      );
    });
    this.#http.on("upgrade", (request, socket, head) => {
      const rejection = guard.check(request.headers);
      if (rejection !== undefined) return forbid(socket, rejection);
      this.#webSockets.handleUpgrade(request, socket, head, (webSocket) =>
        this.#startConnection(createWebSocketStream(webSocket), request.socket),
      );
    });
  }

  /** @throws the operating system's error, such as `EADDRINUSE` */
  listen(): Promise<Address> {
    return this.#server.listen();
  }

  reloadTls(tls: ClientTls): void {
    this.#server.reloadTls(tls);
  }

  close(): Promise<void> {
    return this.#server.close();
  }

  #accept(socket: Socket): void {
    const cancel = this.#deps.timers.after(this.#limits.authTimeoutMs, () => socket.destroy());
    const name = socketKey(socket);
    this.#handshakeTimeouts.set(name, cancel);
    socket.on("close", () => {
      cancel();
      this.#handshakeTimeouts.delete(name);
    });
    this.#sniff(socket, false);
  }

  /** Peeks at the first byte and dispatches the socket to TLS, Bolt or HTTP. */
  #sniff(socket: Socket, isSecure: boolean): void {
    socket.once("readable", () => {
      const bytes: Buffer | null = socket.read();
      if (bytes === null) return;
      socket.unshift(bytes);
      if (bytes[0] === TLS_HANDSHAKE && this.#deps.tls !== undefined && !isSecure)
        this.#server.secure(socket);
      else if (!isSecure && this.#isTlsRequired) this.#refusePlain(socket);
      else if (bytes[0] === MAGIC[0]) this.#startConnection(socket, socket);
      else if (isUppercaseLetter(bytes[0] as number)) this.#http.emit("connection", socket);
      else socket.destroy();
    });
  }

  get #isTlsRequired(): boolean {
    return this.#deps.tls !== undefined && this.#deps.tlsLevel !== "optional";
  }

  #refusePlain(socket: Socket): void {
    const message = "Refused a client without TLS; its URI must use bolt+s or neo4j+s";
    this.#deps.logger.log("warn", "bolt_plain_refused", message, { peer: socket.remoteAddress });
    socket.destroy();
  }

  #startConnection(stream: Duplex, socket: Socket): void {
    this.#opened += 1;
    this.#handshakeTimeouts.get(socketKey(socket))?.();
    const connection = new BoltConnection(stream, {
      ...this.#deps,
      limits: this.#limits,
      connectionId: `bolt-${this.#opened}`,
      remote: socket.remoteAddress ?? "",
      peer: peerOf(socket),
    });
    this.#connections.add(connection);
    stream.on("close", () => this.#connections.delete(connection));
  }
}

function forbid(socket: Duplex, { message, details }: ReplicationError): void {
  const body = `FORBIDDEN: ${message}; ${details.hint}\n`;
  socket.end(
    "HTTP/1.1 403 Forbidden\r\nconnection: close\r\ncontent-type: text/plain; charset=utf-8\r\n" +
      `content-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
    () => socket.destroy(),
  );
}

/** A key that is equal for a TCP socket and the TLS socket that wraps it. */
const socketKey = ({ remoteAddress, remotePort }: Socket) => `${remoteAddress} ${remotePort}`;

/** An HTTP request starts with an uppercase method name. */
const isUppercaseLetter = (byte: number) => byte >= 0x41 && byte <= 0x5a;
