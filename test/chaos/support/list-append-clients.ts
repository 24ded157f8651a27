import { setTimeout as sleep } from "node:timers/promises";
import neo4j from "neo4j-driver";
import {
  connectBolt,
  connectSql,
  isRetryable,
  type QueryPorts,
} from "../../harness/query-clients.ts";
import { seededRandom } from "../../support/index.ts";
import type { ListOperation, ListTransaction } from "../../support/serializability/list-append.ts";

/** One client's access to a set of lists, in one query language. */
export interface ListConnection {
  /** Creates the empty lists 0 to `keys` - 1. */
  create(keys: number): Promise<void>;
  begin(): Promise<void>;
  read(key: number): Promise<readonly number[]>;
  append(key: number, value: number): Promise<void>;
  commit(): Promise<void>;
  rollBack(): Promise<void>;
  close(): Promise<void>;
}

export type ConnectLists = (ports: QueryPorts) => Promise<ListConnection>;

export function sqlLists(table: string, level: "SERIALIZABLE" | "REPEATABLE READ"): ConnectLists {
  return async (ports) => {
    const client = await connectSql(ports);
    const run = async (text: string) => void (await client.query(text));
    return {
      async create(keys) {
        await run(`CREATE TABLE ${table} (id integer PRIMARY KEY, items text NOT NULL)`);
        await run(`INSERT INTO ${table} SELECT g, '' FROM generate_series(0, ${keys - 1}) g`);
      },
      begin: () => run(`BEGIN ISOLATION LEVEL ${level}`),
      async read(key) {
        const { rows } = await client.query(`SELECT items FROM ${table} WHERE id = $1`, [key]);
        return (rows[0].items as string).split(" ").slice(1).map(Number);
      },
      async append(key, value) {
        const text = `UPDATE ${table} SET items = items || $2 WHERE id = $1`;
        await client.query(text, [key, ` ${value}`]);
      },
      commit: () => run("COMMIT"),
      rollBack: () => run("ROLLBACK"),
      close: () => client.end(),
    };
  };
}

export function boltLists(label: string): ConnectLists {
  return async (ports) => {
    const driver = connectBolt(ports);
    await driver.verifyConnectivity().catch(async (error: unknown) => {
      await driver.close();
      throw error;
    });
    const session = driver.session();
    const match = `MATCH (l:${label} {key: $key})`;
    let transaction: Awaited<ReturnType<typeof session.beginTransaction>>;
    return {
      async create(keys) {
        await session.run(`CREATE CONSTRAINT FOR (l:${label}) REQUIRE l.key IS UNIQUE`);
        await session.run(
          `UNWIND range(0, ${keys - 1}) AS k CREATE (:${label} {key: k, items: []})`,
        );
      },
      async begin() {
        transaction = await session.beginTransaction({ metadata: { serializable: true } });
      },
      async read(key) {
        const result = await transaction.run(`${match} RETURN l.items`, { key: neo4j.int(key) });
        return result.records[0]?.get(0) as number[];
      },
      async append(key, value) {
        const parameters = { key: neo4j.int(key), value: neo4j.int(value) };
        await transaction.run(`${match} SET l.items = l.items + $value`, parameters);
      },
      commit: () => transaction.commit(),
      // A connection has no transaction if its first BEGIN failed.
      rollBack: async () => transaction?.close(),
      close: () => driver.close(),
    };
  };
}

export interface ListAppendOptions {
  readonly connect: ConnectLists;
  /** One client connects to each. */
  readonly nodes: readonly QueryPorts[];
  readonly keys: number;
}

const RETRY_MS = 100;

/** Clients that read some lists and append to others, and record what they observe. */
export class ListAppendClients {
  /** Every attempt, including those whose BEGIN failed. */
  readonly history: ListTransaction[] = [];
  /** Commits by client. */
  readonly commits: number[];
  /** Failed attempts by error code. */
  readonly errors: Record<string, number> = {};
  readonly #options: ListAppendOptions;
  readonly #random = seededRandom(1);
  readonly #clients: readonly Promise<void>[];
  #lastValue = 0;
  #isStopped = false;

  constructor(options: ListAppendOptions) {
    this.#options = options;
    this.commits = options.nodes.map(() => 0);
    this.#clients = options.nodes.map((ports, client) => this.#run(ports, client));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#clients);
  }

  async #run(ports: QueryPorts, client: number): Promise<void> {
    while (!this.#isStopped) {
      const connection = await this.#options.connect(ports).catch(() => undefined);
      let isUsable = connection !== undefined;
      while (connection !== undefined && isUsable && !this.#isStopped) {
        isUsable = await this.#attempt(connection, client);
      }
      await connection?.close();
      await sleep(RETRY_MS);
    }
  }

  /** @returns whether the connection can run another transaction */
  async #attempt(connection: ListConnection, client: number): Promise<boolean> {
    const operations: ListOperation[] = [];
    let isCommitting = false;
    try {
      await connection.begin();
      for (let count = 2 + this.#random.below(3); count > 0; count -= 1) {
        const key = this.#random.below(this.#options.keys);
        if (this.#random.chance(3, 5)) {
          operations.push({ kind: "read", key, list: await connection.read(key) });
        } else {
          const value = ++this.#lastValue;
          operations.push({ kind: "append", key, value });
          await connection.append(key, value);
        }
      }
      isCommitting = true;
      await connection.commit();
      this.history.push({ outcome: "committed", operations });
      this.commits[client] = (this.commits[client] ?? 0) + 1;
      return true;
    } catch (error) {
      const outcome = isCommitting && !isRetryable(error) ? "unknown" : "aborted";
      this.history.push({ outcome, operations });
      const code = String((error as { readonly code?: unknown }).code ?? (error as Error).message);
      this.errors[code] = (this.errors[code] ?? 0) + 1;
      if (!isRetryable(error)) return false;
      await sleep(this.#random.below(RETRY_MS));
      return connection.rollBack().then(
        () => true,
        () => false,
      );
    }
  }
}
