import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { type WebSocket, WebSocketServer } from "ws";
import { stringifyJson } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import type { Principal } from "../../auth/principal.ts";
import { originOf } from "../audit.ts";
import type { AdminContext } from "../context.ts";
import { endWithProblem } from "../response.ts";
import { replicationHealth } from "./health-body.ts";

/** Serves `WS /events`: the node's current state, then one JSON message per event. */
export class EventSockets {
  readonly #context: AdminContext;
  readonly #server = new WebSocketServer({ noServer: true, maxPayload: 1024 });

  constructor(context: AdminContext) {
    this.#context = context;
  }

  /** Handles a WebSocket upgrade request, or rejects it with an HTTP error. */
  onUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    socket.on("error", () => socket.destroy());
    this.#admit(request).then(
      (principal) =>
        this.#server.handleUpgrade(request, socket, head, (client) =>
          this.#serve(client, principal),
        ),
      (error) => endWithProblem(this.#context, socket, error),
    );
  }

  close(): void {
    for (const client of this.#server.clients) client.close(1001, "the node is shutting down");
  }

  /** Disconnects clients that did not complete the closing handshake. */
  terminate(): void {
    for (const client of this.#server.clients) client.terminate();
  }

  async #admit(request: IncomingMessage): Promise<Principal> {
    const { authenticator, closing, access } = this.#context;
    // Browsers add cached credentials to a WebSocket.
    access.checkOrigin(request);
    if (closing.aborted) throw new ReplicationError("SHUTTING_DOWN", "this node is shutting down");
    const path = (request.url ?? "/").split("?", 1)[0];
    if (path !== "/events")
      throw new ReplicationError("NOT_FOUND", "the only WebSocket endpoint is /events");
    const principal = await access.authenticate(request);
    authenticator.authorize(principal, "read", () => ({
      ...originOf(this.#context, request),
      action: "GET /events",
    }));
    return principal;
  }

  #serve(client: WebSocket, principal: Principal): void {
    const { service, authenticator, limits } = this.#context;
    const send = (message: unknown) => {
      if (client.readyState !== client.OPEN) return;
      if (client.bufferedAmount > limits.eventBytesMax) client.terminate();
      else client.send(stringifyJson(message));
    };
    client.on("error", () => client.terminate());
    const revoked = () => client.close(1008, "access was revoked; connect with valid credentials");
    client.once("close", authenticator.grantOf(principal).onRevoked(revoked));
    try {
      const stop = service.onEvent(send);
      client.once("close", stop);
    } catch {
      client.close(1013, "too many event listeners");
      return;
    }
    service.health().then(
      (health) => send({ kind: "state_now", replication: replicationHealth(health) }),
      () => client.close(1011, "the node is not responding"),
    );
  }
}
