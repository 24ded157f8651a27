import { ReplicationError } from "../../replication/index.ts";
import type { Random } from "../../runtime/index.ts";
import type { Service } from "../service/index.ts";
import { createStatementOf } from "../session/index.ts";
import type { OpenSqlParts, Sql } from "../session/sql/index.ts";
import type { DumpOptions, SqlClient } from "../transfer/database.ts";

export interface LocalSqlDeps extends OpenSqlParts {
  readonly service: Service;
  readonly random: Random;
}

/**
 * The node's SQL engine, which is loaded on first use. Imports and exports connect to it in memory,
 * so they work without a SQL listener.
 */
export class LocalSql {
  readonly #deps: LocalSqlDeps;
  #engine: Sql | undefined;
  #isClosed = false;

  constructor(deps: LocalSqlDeps) {
    this.#deps = deps;
  }

  async engine(): Promise<Sql> {
    const { openSql } = await import("../session/sql/index.ts");
    if (this.#isClosed) throw new ReplicationError("CLOSED", "this node has stopped");
    this.#engine ??= openSql(this.#deps);
    return this.#engine;
  }

  /** Opens a connection with every privilege. The caller is responsible for authorization. */
  async connect(): Promise<SqlClient> {
    const { connectInMemory } = await import("./memory-sql-client.ts");
    return connectInMemory(await this.engine(), this.#deps);
  }

  /** Streams the store as JSON Lines, from a snapshot that satisfies the read options. */
  async *dump({ only, ...read }: DumpOptions): AsyncGenerator<string> {
    await this.#deps.service.counts(read);
    const { dumpLines } = await import("../transfer/export/dump.ts");
    const client = await this.connect();
    try {
      yield* dumpLines(client, only, createStatementOf);
    } finally {
      await client.close();
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#engine?.close();
  }
}
