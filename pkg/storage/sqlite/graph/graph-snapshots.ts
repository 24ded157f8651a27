import type { ByteBudget, Position } from "../../../base/index.js";
import { ReplicationError } from "../../../replication/errors.js";
import type { GraphSource } from "../../graph-source.js";
import { type Connection, openConnection, type Statement } from "../connection.js";
import { SqliteSource } from "./sqlite-source.js";

/** A read snapshot of the graph at `position`, valid until it is closed. */
export interface GraphSnapshot {
  readonly source: GraphSource;
  readonly position: Position;
  /** Idempotent. Data already read stays valid, but `source` must not be used afterwards. */
  close(): void;
}

interface PooledConnection {
  readonly connection: Connection;
  readonly source: SqliteSource;
  readonly begin: Statement;
  readonly commit: Statement;
}

/** Maximum number of idle connections in the pool. */
const IDLE_MAX = 4;

/**
 * A pool of read snapshots of a file that another thread writes. Each snapshot needs its own
 * connection. A long-lived snapshot prevents the -wal file from being reset.
 */
export class GraphSnapshots {
  readonly #path: string;
  readonly #idle: PooledConnection[] = [];
  readonly #used = new Set<PooledConnection>();

  /** @param _cacheBudget - the memory of the read cache; without it there is no cache */
  constructor(path: string, _cacheBudget?: ByteBudget) {
    this.#path = path;
  }

  /** Opens a snapshot of the latest committed state. */
  open(): GraphSnapshot {
    const pooled = this.#idle.pop() ?? this.#connect();
    this.#used.add(pooled);
    const { source } = pooled;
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

  /** Closes all connections before the file is replaced. Open snapshots fail at their next read. */
  release(): void {
    for (const { connection } of [...this.#idle, ...this.#used]) connection.close();
    this.#idle.length = 0;
    this.#used.clear();
  }

  #connect(): PooledConnection {
    const connection = openConnection(this.#path, "read");
    const [begin, commit] = [connection.prepare("BEGIN"), connection.prepare("COMMIT")];
    return { connection, source: new SqliteSource(connection), begin, commit };
  }

  /** Returns a connection to the pool, unless `release` has closed it. */
  #returnToPool(pooled: PooledConnection): void {
    if (!this.#used.delete(pooled)) return;
    pooled.commit.run();
    if (this.#idle.length < IDLE_MAX) this.#idle.push(pooled);
    else pooled.connection.close();
  }
}
