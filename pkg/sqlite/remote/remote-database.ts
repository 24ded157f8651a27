import { once } from "../../base/once.js";
import type { Health } from "../../replication/replicator.js";
import type { Logger } from "../../runtime/index.js";
import {
  BaseNode,
  type Fence,
  type NodeHandleDeps,
  type ReadyOptions,
} from "../../state-machine/node-handle.js";
import type { CommandOptions } from "../../state-machine/replicated-state-machine.js";
import { WATCH_OPTIONS } from "../../state-machine/watchers.js";
import { fencedWrites, type TransactionBody } from "../database.js";
import { runTransaction, TRANSACTION_OPTIONS } from "../session/interactive.js";
import type { ConnectionOptions, TransactionConnection } from "../session/types.js";
import type { InteractiveWrites, SqliteHandle, WriteReceipt } from "../types.js";
import type { NodeClient } from "./node-client.js";
import { DATABASE, unwrap } from "./protocol.js";
import { RemoteWatch } from "./remote-watch.js";

interface RemoteDeps extends NodeHandleDeps {
  readonly client: NodeClient;
  readonly path: string;
}

/** The application's handle of a node that runs in a thread of its own. */
export class RemoteDatabase extends BaseNode<InteractiveWrites> implements SqliteHandle {
  readonly path: string;
  readonly #client: NodeClient;
  readonly #logger: Logger;

  constructor(deps: RemoteDeps) {
    super(deps);
    this.path = deps.path;
    this.#client = deps.client;
    this.#logger = deps.logger;
  }

  get version(): number {
    return this.#client.status.version;
  }

  get hranaUrl(): string | undefined {
    return this.#client.status.hranaUrl ?? undefined;
  }

  readonly query: SqliteHandle["query"] = (...args) =>
    this.#client.call(DATABASE, "query", ...args);
  readonly execute: SqliteHandle["execute"] = (...args) =>
    this.#client.call(DATABASE, "execute", ...args);
  readonly batch: SqliteHandle["batch"] = (...args) =>
    this.#client.call(DATABASE, "batch", ...args);
  readonly watch: SqliteHandle["watch"] = (options = {}) =>
    new RemoteWatch(this.#client, WATCH_OPTIONS.check(options, this.#logger) as typeof options);

  async transaction<T>(
    body: TransactionBody<T>,
    args?: unknown,
    options?: CommandOptions,
  ): Promise<WriteReceipt & { readonly result: T }> {
    if (typeof body !== "function")
      return this.#client.call(DATABASE, "transaction", body, args, options);
    return runTransaction(this, body, TRANSACTION_OPTIONS.check(args ?? options, this.#logger));
  }

  connect(options?: ConnectionOptions): TransactionConnection {
    const client = this.#client;
    const { id, created } = client.create(DATABASE, "connect", options);
    let isAutocommit = true;
    const call = async <T>(method: string, ...args: unknown[]): Promise<T> => {
      const response = await client.request(id, method, args);
      await created;
      isAutocommit = response.isAutocommit ?? true;
      return unwrap(response);
    };
    const release = (): void => client.release(id);
    return {
      get isAutocommit() {
        return isAutocommit;
      },
      execute: (sql, params) => call("execute", sql, params),
      describe: (sql) => call("describe", sql),
      begin: (mode) => call("begin", mode),
      commit: (result) => call("commit", result),
      close: once(() => call("close").then(release, release)),
    };
  }

  override ready(options?: ReadyOptions): Promise<void> {
    return this.#client.call(DATABASE, "ready", options);
  }

  override health(): Promise<Health> {
    return this.#client.call(DATABASE, "health");
  }

  protected leaderWrites(fence: Fence): InteractiveWrites {
    return fencedWrites(this, fence);
  }
}
