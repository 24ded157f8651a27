import { SharedBarriers } from "../../replication/client/shared-barriers.ts";
import type { ReadLevel, StateReadOptions } from "../../replication/replicator.ts";
import type { Clock, Timers } from "../../runtime/index.ts";
import type { QueryOptions } from "../api/types.ts";
import { Reader } from "../file/reader.ts";
import type { ReadPass } from "../node/reader-permit.ts";
import { copyParams, type SqlParams } from "../values.ts";
import { LocalReads } from "./local-reads.ts";
import type { NodeClient } from "./node-client.ts";
import { DATABASE } from "./protocol.ts";

export interface LocalQueriesDeps {
  readonly client: NodeClient;
  readonly path: string;
  readonly readLevel: ReadLevel;
  readonly clock: Clock;
  readonly timers: Timers;
}

/** Runs `query` in the application's thread. Only a barrier needs the node's thread. */
export class LocalQueries {
  readonly #deps: LocalQueriesDeps;
  readonly #barriers: SharedBarriers<StateReadOptions, void>;
  readonly #reads = new LocalReads();
  #reader: Reader | undefined;

  constructor(deps: LocalQueriesDeps) {
    this.#deps = deps;
    this.#barriers = new SharedBarriers(deps.timers, (options) => this.#passBarrier(options));
    this.#reads.connections.add(() => {
      this.#reader?.connection.close();
      this.#reader = undefined;
    });
    deps.client.onRecall = () => this.#reads.recall();
  }

  query(
    sql: string,
    params: SqlParams | undefined,
    options: QueryOptions,
  ): unknown[] | Promise<unknown[]> {
    const rows = this.#isRecent(options) ? this.#run(sql, params, options.rowMode) : undefined;
    return rows ?? this.#afterBarrier(sql, copyParams(params), options);
  }

  /** Sends the pending barriers, so that they precede the next call. */
  flush(): void {
    this.#barriers.flush();
  }

  #isRecent({ level = this.#deps.readLevel, after, maxLagEntries }: QueryOptions): boolean {
    // Only the node knows how far a follower lags.
    if (after !== undefined || (maxLagEntries !== undefined && level !== "LEADER")) return false;
    return this.#reads.isRecent(level, this.#deps.clock.monotonicMs());
  }

  async #afterBarrier(sql: string, params: SqlParams, options: QueryOptions): Promise<unknown[]> {
    const { level, after, maxLagEntries, timeoutMs, signal, rowMode } = options;
    const request = { level, after, maxLagEntries, timeoutMs };
    for (;;) {
      // Whether an aborted signal fails a read, and with which error, is the node's decision.
      await (signal === undefined && after === undefined
        ? this.#barriers.join(`${level} ${maxLagEntries} ${timeoutMs}`, request, undefined)
        : this.#passBarrier({ ...request, signal }));
      const rows = this.#run(sql, params, rowMode);
      if (rows !== undefined) return rows;
    }
  }

  async #passBarrier(options: StateReadOptions): Promise<void> {
    const { client, clock } = this.#deps;
    const sentMs = clock.monotonicMs();
    const { needsView } = this.#reads;
    const pass = await client.call<ReadPass>(DATABASE, "passBarrier", options, needsView);
    this.#reads.accept(pass, sentMs);
  }

  /** @returns undefined if the permit is revoked */
  #run(
    sql: string,
    params: SqlParams | undefined,
    rowMode: QueryOptions["rowMode"],
  ): unknown[] | undefined {
    if (!this.#reads.hold()) return undefined;
    try {
      this.#reader ??= new Reader(this.#deps.path);
      return this.#reader.query(sql, params, rowMode === "array");
    } finally {
      this.#reads.leave();
    }
  }
}
