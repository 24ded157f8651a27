import type { Socket } from "node:net";
import type { ClientTls } from "../../../admin/listeners/client-tls.ts";
import type { Address, Cancel } from "../../../runtime/index.ts";
import { peerOf } from "../../service/index.ts";
import { SocketServer } from "../socket/socket-server.ts";
import { PostgresConnection, type SharedDeps } from "./connection.ts";
import { type FirstPacket, readFirstPacket } from "./first-packet.ts";
import { POSTGRES_LIMITS, type PostgresLimits } from "./limits.ts";
import { errorResponse } from "./messages.ts";

export interface PostgresServerDeps extends SharedDeps {
  /** Port 0 picks a free one. */
  readonly address: Address;
  /** Requires TLS: a plaintext client is refused before authentication. */
  readonly tls?: ClientTls | undefined;
  readonly limits?: Partial<PostgresLimits> | undefined;
}

/** Serves the PostgreSQL wire protocol on one port, with or without TLS. */
export class PostgresServer {
  readonly #deps: PostgresServerDeps;
  readonly #limits: PostgresLimits;
  readonly #server: SocketServer;
  /** Open connections by backend process ID, by which a CancelRequest identifies its target. */
  readonly #connections = new Map<number, PostgresConnection>();
  readonly #startedMs: number;

  constructor(deps: PostgresServerDeps) {
    this.#deps = deps;
    this.#limits = { ...POSTGRES_LIMITS, ...deps.limits };
    this.#startedMs = deps.clock.wallMs();
    this.#server = new SocketServer({
      ...deps,
      tls: deps.tls,
      ...this.#limits,
      failure: { event: "postgres_server_error", text: "The SQL listener failed" },
      protocols: ["postgresql"],
      connections: () => this.#connections.values(),
      accept: (socket, isSecure) => this.#negotiateEncryption(socket, isSecure),
      refuse: (socket) => this.#refuse(socket, "53300", "sorry, too many clients already"),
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

  #refuse(socket: Socket, code: string, message: string): void {
    socket.end(errorResponse({ code, message }, "FATAL"));
    socket.resume();
  }

  /**
   * Handles SSLRequest and GSSENCRequest, then pushes the first real packet back onto the socket
   * for its handler.
   */
  #negotiateEncryption(socket: Socket, isSecure: boolean): void {
    const cancel = this.#deps.timers.after(this.#limits.authTimeoutMs, () => socket.destroy());
    socket.once("close", cancel);
    let bytes = Buffer.alloc(0);
    const onReadable = () => {
      const more: Buffer | null = socket.read();
      if (more === null) return;
      bytes = Buffer.concat([bytes, more]);
      const packet = readFirstPacket(bytes);
      const hasTls = this.#deps.tls !== undefined && !isSecure;
      if (packet.kind === "incomplete") return;
      if (packet.kind === "gssenc-request" || (packet.kind === "ssl-request" && !hasTls)) {
        bytes = Buffer.alloc(0);
        socket.write("N");
        return;
      }
      socket.off("readable", onReadable);
      if (packet.kind !== "ssl-request") socket.unshift(bytes);
      this.#dispatch(packet, socket, hasTls, cancel);
    };
    socket.on("readable", onReadable);
  }

  #dispatch(packet: FirstPacket, socket: Socket, hasTls: boolean, cancel: Cancel): void {
    if (packet.kind === "cancel") {
      // A CancelRequest with a wrong secret key is ignored without an error response (FC-152).
      const connection = this.#connections.get(packet.processId);
      if (connection?.secret === packet.secret) connection.cancel();
      socket.end();
    } else if (packet.kind === "start") {
      if (hasTls) this.#refusePlain(socket);
      else this.#startConnection(socket, cancel);
    } else if (hasTls && packet.kind !== "invalid") {
      if (packet.kind === "ssl-request") socket.write("S");
      this.#server.secure(socket);
      cancel();
    } else socket.destroy();
  }

  #refusePlain(socket: Socket): void {
    const peer = socket.remoteAddress;
    const message = "Refused a client without TLS";
    this.#deps.logger.log("warn", "postgres_plain_refused", message, { peer });
    this.#refuse(socket, "28000", "TLS is required: connect with sslmode=require");
  }

  /** Random, to avoid collisions across nodes: clients recognize their notifications by it. */
  #newProcessId(): number {
    for (;;) {
      const number = Buffer.from(this.#deps.random.bytes(4)).readUInt32BE() >>> 1;
      if (number > 0 && !this.#connections.has(number)) return number;
    }
  }

  #startConnection(socket: Socket, cancel: Cancel): void {
    const processId = this.#newProcessId();
    const { localAddress = "", localPort = 0, remoteAddress = "", remotePort = 0 } = socket;
    const connection = new PostgresConnection(socket, {
      ...this.#deps,
      limits: this.#limits,
      startedMs: this.#startedMs,
      processId,
      remote: remoteAddress,
      peer: peerOf(socket),
      endpoints: { localAddress, localPort, remoteAddress, remotePort },
      onAuthenticated: cancel,
    });
    this.#connections.set(processId, connection);
    socket.on("close", () => this.#connections.delete(processId));
  }
}
