import type { ByteBudget, Position } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import { type CacheTuning, ReadCache } from "../../cache/read-cache.ts";
import type { GraphSource } from "../../graph-source.ts";
import { type Connection, openConnection, type Statement } from "../connection.ts";
import {
  admitSnapshot,
  type ConnectionBudgets,
  type ConnectionMemory,
  idleConnectionsMax,
  type SnapshotHolder,
  withConnectionMemory,
} from "../connection-memory.ts";
import { SqliteSource } from "./sqlite-source.ts";

/** A read snapshot of the graph at `position`, valid until it is closed. */
export interface GraphSnapshot {
  readonly source: GraphSource;
  readonly position: Position;
  /** Idempotent. Data already read stays valid, but `source` must not be used afterwards. */
  close(): void;
}

interface PooledConnection {
  readonly connection: Connection;
  readonly memory: ConnectionMemory | undefined;
  readonly source: SqliteSource;
  readonly begin: Statement;
  readonly commit: Statement;
}

/**
 * A pool of read snapshots of a file that another thread writes. Each snapshot needs its own
 * connection. A long-lived snapshot prevents the -wal file from being reset.
 */
export class GraphSnapshots {
  readonly #path: string;
  readonly #idle: PooledConnection[] = [];
  readonly #used = new Set<PooledConnection>();

  readonly #cache: ReadCache;
  readonly #budgets: ConnectionBudgets | undefined;

  /** @param cacheBudget - the memory of the read cache; without it there is none */
  constructor(
    path: string,
    cacheBudget?: ByteBudget,
    tuning?: Partial<CacheTuning>,
    budgets?: ConnectionBudgets,
  ) {
    this.#budgets = budgets;
    this.#path = path;
    this.#cache = new ReadCache(cacheBudget, tuning);
  }

  /**
   * Opens a snapshot of the latest committed state.
   * @param isTransaction - whether it stays open between statements
   * @throws ReplicationError `OVERLOADED`
   */
  open(isTransaction = false): GraphSnapshot {
    if (isTransaction) this.admit("transaction");
    const pooled = this.#idle.pop() ?? this.#connect();
    this.#used.add(pooled);
    const { source } = pooled;
    pooled.memory?.sizeCaches(pooled.connection);
    pooled.begin.run();
    source.begin();
    const position = source.state?.position;
    if (position === undefined) {
      this.#returnToPool(pooled);
      throw new ReplicationError("LAGGING", "the storage is not ready yet", { retryAfterMs: 100 });
    }
    let isOpen = true;
    const close = () => {
      if (isOpen) this.#returnToPool(pooled);
      isOpen = false;
    };
    return { source, position, close };
  }

  /** @throws ReplicationError `OVERLOADED` if the holder may not keep its snapshot */
  admit(holder: SnapshotHolder): void {
    admitSnapshot(this.#budgets, holder);
  }

  /** Counts the calls of `release`. */
  get generation(): number {
    return this.#cache.generation;
  }

  isCacheBelow(share: number): boolean {
    return this.#cache.isBelow(share);
  }

  /** Closes all connections before the file is replaced. Open snapshots fail at their next read. */
  release(): void {
    for (const pooled of [...this.#idle, ...this.#used]) {
      pooled.source.end();
      disconnect(pooled);
    }
    this.#cache.startGeneration();
    this.#idle.length = 0;
    this.#used.clear();
  }

  #connect(): PooledConnection {
    return withConnectionMemory(this.#budgets, (memory) => {
      const connection = openConnection(this.#path, "read");
      const [begin, commit] = [connection.prepare("BEGIN"), connection.prepare("COMMIT")];
      return {
        connection,
        memory,
        source: new SqliteSource(connection, this.#cache),
        begin,
        commit,
      };
    });
  }

  /** Returns a connection to the pool, unless `release` has closed it. */
  #returnToPool(pooled: PooledConnection): void {
    if (!this.#used.delete(pooled)) return;
    pooled.source.end();
    pooled.commit.run();
    if (this.#idle.length < idleConnectionsMax(this.#budgets)) this.#idle.push(pooled);
    else disconnect(pooled);
  }
}

function disconnect({ connection, memory }: PooledConnection): void {
  memory?.release();
  connection.close();
}
