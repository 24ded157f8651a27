import { once } from "../../base/once.ts";
import type { Health } from "../../replication/health-types.ts";
import {
  READ_OPTIONS,
  WAIT_OPTIONS,
  WRITE_OPTIONS,
} from "../../replication/options/call-options.ts";
import type { Logger } from "../../runtime/index.ts";
import {
  BaseNode,
  type Fence,
  type NodeHandleDeps,
  type ReadyOptions,
} from "../../state-machine/node-handle.ts";
import type { CommandOptions } from "../../state-machine/replicated-state-machine.ts";
import { WATCH_OPTIONS } from "../../state-machine/watchers.ts";
import {
  CONNECTION_OPTIONS,
  checkStatements,
  EXECUTE_OPTIONS,
  QUERY_OPTIONS,
} from "../api/arguments.ts";
import type { ConnectionOptions, TransactionConnection } from "../api/connection.ts";
import type { InteractiveWrites, SqliteHandle, WriteReceipt } from "../api/types.ts";
import { fencedWrites, type TransactionBody } from "../node/sqlite-node.ts";
import { runTransaction, TRANSACTION_OPTIONS } from "../session/interactive.ts";
import { OuterWrites } from "../session/outer-writes.ts";
import { copyParams, pack, unpack } from "../values.ts";
import type { LocalQueries } from "./local-queries.ts";
import type { NodeClient } from "./node-client.ts";
import { DATABASE, unwrap } from "./protocol.ts";
import { RemoteWatch } from "./remote-watch.ts";

interface RemoteDeps extends NodeHandleDeps {
  readonly client: NodeClient;
  /** Without it, queries run in the node's thread. */
  readonly queries: LocalQueries | undefined;
  readonly path: string;
}

/**
 * The application's handle of a node that runs in a thread of its own. It checks arguments before it
 * sends them, because a structured clone turns an instance of a class into a valid, different value.
 */
export class RemoteDatabase extends BaseNode<InteractiveWrites> implements SqliteHandle {
  readonly path: string;
  readonly #client: NodeClient;
  readonly #queries: LocalQueries | undefined;
  readonly #logger: Logger;
  readonly #outerWrites: OuterWrites;

  constructor(deps: RemoteDeps) {
    super(deps);
    this.path = deps.path;
    this.#client = deps.client;
    this.#queries = deps.queries;
    this.#logger = deps.logger;
    this.#outerWrites = new OuterWrites(deps.timers);
  }

  get version(): number {
    return this.#client.status.version;
  }

  get hranaUrl(): string | undefined {
    return this.#client.status.hranaUrl ?? undefined;
  }

  readonly query: SqliteHandle["query"] = async (sql, params, given) => {
    if (this.#queries !== undefined)
      return this.#queries.query(sql, params, QUERY_OPTIONS.check(given, this.#logger)) as never;
    const options = QUERY_OPTIONS.copy(given, this.#logger);
    return this.#client.call(DATABASE, "query", sql, copyParams(params), options);
  };

  readonly execute: SqliteHandle["execute"] = async (sql, params, given) => {
    const options = EXECUTE_OPTIONS.copy(given, this.#logger);
    return this.#write("execute", [sql, copyParams(params)], options);
  };

  readonly batch: SqliteHandle["batch"] = async (statements, given) => {
    const options = EXECUTE_OPTIONS.copy(given, this.#logger);
    const checked = checkStatements(statements).map(([sql, params]) => ({ sql, params }));
    return this.#write("batch", [checked], options);
  };

  readonly watch: SqliteHandle["watch"] = (options = {}) =>
    new RemoteWatch(this.#client, WATCH_OPTIONS.copy(options, this.#logger) as typeof options);

  async transaction<T>(
    body: TransactionBody<T>,
    args?: unknown,
    options?: CommandOptions,
  ): Promise<WriteReceipt & { readonly result: T }> {
    if (typeof body !== "function")
      return this.#write(
        "transaction",
        [body, checkValue(args)],
        WRITE_OPTIONS.copy(options, this.#logger),
      );
    const checked = TRANSACTION_OPTIONS.check(args ?? options, this.#logger);
    return runTransaction(this, this.#outerWrites, body, checked);
  }

  #write<T>(method: string, args: readonly unknown[], options: CommandOptions): Promise<T> {
    return this.#outerWrites.write(options, () =>
      this.#client.call<T>(DATABASE, method, ...args, options),
    );
  }

  connect(options?: ConnectionOptions): TransactionConnection {
    const client = this.#client;
    const { isReadOnly, read, write } = CONNECTION_OPTIONS.check(options, this.#logger);
    const { id, created } = client.create(DATABASE, "connect", {
      isReadOnly,
      read: READ_OPTIONS.copy(read, this.#logger),
      write: WRITE_OPTIONS.copy(write, this.#logger),
    });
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
      execute: async (sql, params) => call("execute", sql, copyParams(params)),
      describe: (sql) => call("describe", sql),
      begin: (mode) => call("begin", mode),
      commit: async (result) => call("commit", checkValue(result)),
      close: once(() => call("close").then(release, release)),
    };
  }

  override async ready(options?: ReadyOptions): Promise<void> {
    return this.#client.call(
      DATABASE,
      "ready",
      options && WAIT_OPTIONS.copy(options, this.#logger),
    );
  }

  override health(): Promise<Health> {
    return this.#client.call(DATABASE, "health");
  }

  protected leaderWrites(fence: Fence): InteractiveWrites {
    return fencedWrites(this, fence);
  }
}

/** Returns the value as the log would store it, or throws if it cannot be replicated. */
function checkValue(value: unknown): unknown {
  return unpack(pack(value));
}
