import type { Socket } from "node:net";
import type { Address, Cancel, Clock, Logger, Random, Timers } from "../../runtime/index.js";
import type { Authenticator } from "../../service/index.js";
import type { Sql } from "../../session/index.js";
import { type ServerTls, SocketServer } from "../socket/index.js";
import { PostgresConnection } from "./connection.js";
import { type Greeting, readGreeting } from "./greeting.js";
import { POSTGRES_LIMITS, type PostgresLimits } from "./limits.js";
import { errorResponse } from "./messages.js";

export interface PostgresServerParts {
  readonly sql: Sql;
  readonly authenticator: Authenticator;
  /** Whether another node leads, so that what is read here may be a little old. */
  readonly isReplica: () => Promise<boolean>;
  readonly leads: () => boolean;
  /** Of PostgreSQL, whose answers clients expect. */
  readonly version: string;
  /** Port 0 picks a free one. */
  readonly address: Address;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /** With it a client without TLS is refused before it says who it is. */
  readonly tls?: ServerTls | undefined;
  readonly limits?: Partial<PostgresLimits> | undefined;
}

/** PostgreSQL's protocol on one port, with and without TLS. */
export class PostgresServer {
  readonly #parts: PostgresServerParts;
  readonly #limits: PostgresLimits;
  readonly #server: SocketServer;
  /** By the number that a client cancels its statement with. */
  readonly #connections = new Map<number, PostgresConnection>();
  readonly #startedMs: number;

  constructor(parts: PostgresServerParts) {
    this.#parts = parts;
    this.#limits = { ...POSTGRES_LIMITS, ...parts.limits };
    this.#startedMs = parts.clock.wallMs();
    this.#server = new SocketServer({
      ...parts,
      tls: parts.tls,
      ...this.#limits,
      failure: { event: "postgres_server_error", text: "The SQL listener failed" },
      protocols: ["postgresql"],
      connections: () => this.#connections.values(),
      accept: (socket, isSecure) => this.#greet(socket, isSecure),
      refuse: (socket) => this.#refuse(socket, "53300", "sorry, too many clients already"),
    });
  }

  /** @throws the system's error (`EADDRINUSE`, …) */
  listen(): Promise<Address> {
    return this.#server.listen();
  }

  reloadTls(tls: ServerTls): void {
    this.#server.reloadTls(tls);
  }

  close(): Promise<void> {
    return this.#server.close();
  }

  #refuse(socket: Socket, code: string, message: string): void {
    socket.end(errorResponse({ code, message }, "FATAL"));
    socket.resume();
  }

  /** Answers what is asked before the first message, and puts that back for whoever it is for. */
  #greet(socket: Socket, isSecure: boolean): void {
    const cancel = this.#parts.timers.after(this.#limits.signInTimeoutMs, () => socket.destroy());
    socket.once("close", cancel);
    let bytes = Buffer.alloc(0);
    const look = () => {
      const more: Buffer | null = socket.read();
      if (more === null) return;
      bytes = Buffer.concat([bytes, more]);
      const greeting = readGreeting(bytes);
      const hasTls = this.#parts.tls !== undefined && !isSecure;
      if (greeting.kind === "unknown") return;
      if (greeting.kind === "ask-gss" || (greeting.kind === "ask-tls" && !hasTls)) {
        bytes = Buffer.alloc(0);
        socket.write("N");
        return;
      }
      socket.off("readable", look);
      if (greeting.kind !== "ask-tls") socket.unshift(bytes);
      this.#go(greeting, socket, hasTls, cancel);
    };
    socket.on("readable", look);
  }

  #go(greeting: Greeting, socket: Socket, hasTls: boolean, cancel: Cancel): void {
    if (greeting.kind === "cancel") {
      // Whoever does not know the secret is not told so (FC-152).
      const connection = this.#connections.get(greeting.processId);
      if (connection?.secret === greeting.secret) connection.cancel();
      socket.end();
    } else if (greeting.kind === "start") {
      if (hasTls) this.#refusePlain(socket);
      else this.#converse(socket, cancel);
    } else if (hasTls && greeting.kind !== "damaged") {
      if (greeting.kind === "ask-tls") socket.write("S");
      this.#server.secure(socket);
      cancel();
    } else socket.destroy();
  }

  #refusePlain(socket: Socket): void {
    const peer = socket.remoteAddress;
    const message = "A client without TLS was refused";
    this.#parts.logger.log("warn", "postgres_plain_refused", message, { peer });
    this.#refuse(socket, "28000", "TLS is required: connect with sslmode=require");
  }

  /** Clients know their own notices by it: another node should not have it too. */
  #newProcessId(): number {
    for (;;) {
      const number = Buffer.from(this.#parts.random.bytes(4)).readUInt32BE() >>> 1;
      if (number > 0 && !this.#connections.has(number)) return number;
    }
  }

  #converse(socket: Socket, cancel: Cancel): void {
    const processId = this.#newProcessId();
    const connection = new PostgresConnection(socket, {
      ...this.#parts,
      limits: this.#limits,
      startedMs: this.#startedMs,
      processId,
      remote: socket.remoteAddress ?? "",
      signedIn: cancel,
    });
    this.#connections.set(processId, connection);
    socket.on("close", () => this.#connections.delete(processId));
  }
}
