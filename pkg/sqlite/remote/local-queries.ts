import { SharedBarriers } from "../../replication/client/shared-barriers.js";
import { ReadLease } from "../../replication/driver/read-lease.js";
import type { ReadLevel, StateReadOptions } from "../../replication/replicator.js";
import type { Clock, Timers } from "../../runtime/index.js";
import { Reader } from "../reader.js";
import type { QueryOptions } from "../types.js";
import { checkParams, type SqlParams } from "../values.js";
import type { NodeClient } from "./node-client.js";
import { DATABASE } from "./protocol.js";
import { ReaderPermit, type ReadPass } from "./reader-permit.js";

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
  #shared: { readonly permit: ReaderPermit; readonly lease: ReadLease } | undefined;
  #open: { readonly reader: Reader; readonly permit: bigint } | undefined;

  constructor(deps: LocalQueriesDeps) {
    this.#deps = deps;
    this.#barriers = new SharedBarriers(deps.timers, (options) => this.#passBarrier(options));
    deps.client.onRecall = () => {
      this.#disconnect();
      this.#shared?.permit.release();
    };
  }

  query(
    sql: string,
    params: SqlParams | undefined,
    options: QueryOptions,
  ): unknown[] | Promise<unknown[]> {
    const rows = this.#isRecent(options) ? this.#run(sql, params, options.rowMode) : undefined;
    return rows ?? this.#afterBarrier(sql, checkParams(params), options);
  }

  /** Sends the pending barriers, so that they precede the next call. */
  flush(): void {
    this.#barriers.flush();
  }

  #isRecent({ level = this.#deps.readLevel, after, maxLagEntries }: QueryOptions): boolean {
    if (this.#shared === undefined || after !== undefined) return false;
    const { permit, lease } = this.#shared;
    if (level === "LEADER")
      return lease.leaderPosition(this.#deps.clock.monotonicMs(), false) !== undefined;
    if ((level !== "ONE" && level !== "LOCAL_ONE") || maxLagEntries !== undefined) return false;
    return permit.appliedIndex >= lease.acknowledgedIndex;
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
    const { memory, lent } = await client.call<ReadPass>(
      DATABASE,
      "passBarrier",
      options,
      this.#shared === undefined,
    );
    this.#shared ??= memory && {
      permit: new ReaderPermit(memory.permit),
      lease: new ReadLease(memory.lease),
    };
    if (lent !== undefined) this.#shared?.lease.accept(lent.grant, "LEADER", sentMs, lent.leftMs);
  }

  /** @returns undefined if the permit is revoked */
  #run(
    sql: string,
    params: SqlParams | undefined,
    rowMode: QueryOptions["rowMode"],
  ): unknown[] | undefined {
    const permit = this.#shared?.permit.acquire();
    if (permit === undefined) return undefined;
    try {
      if (this.#open?.permit !== permit) this.#disconnect();
      this.#open ??= { reader: new Reader(this.#deps.path), permit };
      return this.#open.reader.query(sql, params, rowMode === "array");
    } finally {
      this.#shared?.permit.release(permit);
    }
  }

  #disconnect(): void {
    this.#open?.reader.connection.close();
    this.#open = undefined;
  }
}
