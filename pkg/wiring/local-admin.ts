import type { Socket } from "node:net";
import type { AdminListener } from "../admin/admin-listener.ts";
import { SERVICE_LIMITS } from "../admin/limits.ts";
import { History } from "../admin/monitoring/history.ts";
import { once } from "../base/index.ts";
import { messageOf } from "../base/message-of.ts";
import type { Replicator } from "../replication/index.ts";
import type { Logger } from "../runtime/index.ts";

/**
 * Serves the admin routes on the socket in the data directory. A node without an admin listener
 * loads them at the first connection.
 */
export class LocalAdmin {
  readonly #logger: Logger;
  readonly #attached = Promise.withResolvers<() => Promise<AdminListener>>();
  #opened: Promise<AdminListener> | undefined;
  #isClosed = false;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Uses the routes of the node's admin listener. */
  share(listener: AdminListener): void {
    this.#attached.resolve(async () => listener);
  }

  /** Records the node's events from now on, for a service that `open` creates when it is needed. */
  openOnDemand(replicator: Replicator, open: (history: History) => Promise<AdminListener>): void {
    const history = new History(SERVICE_LIMITS.historyEventsMax);
    history.record(replicator);
    this.#attached.resolve(once(() => (this.#opened = open(history))));
  }

  /**
   * The request waits until the node has read its identity.
   * @param socket - paused; the caller handles its errors, and closes it when the node stops
   */
  async accept(socket: Socket): Promise<void> {
    try {
      const open = await this.#attached.promise;
      if (this.#isClosed) socket.destroy();
      else await (await open()).acceptLocal(socket);
    } catch (error) {
      const message = "The socket in the data directory cannot serve nornicctl";
      this.#logger.log("error", "http_server_error", message, { reason: messageOf(error) });
      socket.destroy();
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await (await this.#opened?.catch(() => undefined))?.close();
  }
}
