import { setMaxListeners } from "node:events";
import type { Socket } from "node:net";
import type { FastifyRequest } from "fastify";
import type { Authenticator } from "../auth/authentication.ts";
import type { Principal } from "../auth/principal.ts";
import { principalOf } from "./principal.ts";

/** The abort reason of a request whose client has disconnected. */
export class ClientDisconnected extends Error {
  constructor() {
    super("the client disconnected");
  }
}

interface Connection {
  /** A proxy may send the requests of several principals over one connection. */
  readonly controllers: Map<Principal | undefined, AbortController>;
  readonly unsubscribes: (() => void)[];
}

/**
 * One abort signal per connection and principal, which is cheaper than one per request. It aborts
 * when the connection closes or the principal's credentials are revoked.
 */
export class ConnectionSignals {
  readonly #authenticator: Authenticator;
  readonly #connections = new Map<Socket, Connection>();
  #aborted: unknown;

  constructor(authenticator: Authenticator) {
    this.#authenticator = authenticator;
  }

  of(request: FastifyRequest): AbortSignal {
    const { socket } = request.raw;
    if (socket.destroyed) return AbortSignal.abort(new ClientDisconnected());
    const { controllers, unsubscribes } = this.#connections.get(socket) ?? this.#track(socket);
    const principal = principalOf(request);
    const known = controllers.get(principal);
    if (known) return known.signal;
    const controller = new AbortController();
    setMaxListeners(0, controller.signal);
    controllers.set(principal, controller);
    if (this.#aborted !== undefined) controller.abort(this.#aborted);
    if (principal !== undefined) {
      const grant = this.#authenticator.grantOf(principal);
      unsubscribes.push(grant.onRevoked((error) => controller.abort(error)));
    }
    return controller.signal;
  }

  /** Aborts the signals of all current and future connections. The connections stay open. */
  abortAll(reason: unknown): void {
    this.#aborted = reason;
    for (const { controllers } of this.#connections.values())
      for (const controller of controllers.values()) controller.abort(reason);
  }

  #track(socket: Socket): Connection {
    const connection: Connection = { controllers: new Map(), unsubscribes: [] };
    this.#connections.set(socket, connection);
    socket.once("close", () => {
      this.#connections.delete(socket);
      for (const unsubscribe of connection.unsubscribes) unsubscribe();
      for (const controller of connection.controllers.values())
        controller.abort(new ClientDisconnected());
    });
    return connection;
  }
}
