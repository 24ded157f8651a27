import { ANY } from "../replication/options/rules.ts";
import { checkDefinition } from "../sqlite/api/definition.ts";
import type { TransactionFunctions } from "../sqlite/api/transactions.ts";
import type { SqliteDefinition, SqliteHandle } from "../sqlite/api/types.ts";
import { SQLITE_KIND } from "./kinds/sqlite.ts";
import {
  type NodeSource,
  type OpenOptions,
  readArguments,
  toConfig,
} from "./settings/config-sources.ts";
import { openInThisThread } from "./sqlite/node/open-in-this-thread.ts";

export type SqliteOptions<Functions extends TransactionFunctions = TransactionFunctions> =
  SqliteDefinition<Functions> & OpenOptions;

/** The second member gives the parameters of inline functions their types. */
type Inferred<Functions extends TransactionFunctions> = SqliteOptions<Functions> & SqliteDefinition;

/** `checkDefinition` checks the values. */
const RULES = {
  migrations: ANY,
  from: ANY,
  baseline: ANY,
  transactions: ANY,
  version: ANY,
};

/**
 * Starts a node of a replicated SQLite database in the configured mode. It resolves when `from` and
 * `migrations` are applied, or when the cluster has had no leader for 3 s; see `ready`.
 * @throws SqliteError if a migration fails; ReplicationError `CONFLICT` if one was edited, and
 * `INVALID` for `multi_region` without a primary region
 * @example
 * ```ts
 * import { openSqlite } from "nornic-replication/sqlite";
 *
 * const db = await openSqlite({ env: process.env, migrations: ["CREATE TABLE people (name)"] });
 * await db.execute("INSERT INTO people VALUES (?)", ["Ada"]);
 * console.log(await db.query("SELECT name FROM people"));
 * await db.close();
 * ```
 */
export async function openSqlite<Functions extends TransactionFunctions = Record<never, never>>(
  source?: NodeSource<Inferred<Functions>>,
  more?: Inferred<Functions>,
): Promise<SqliteHandle<Functions>> {
  const options = readArguments<SqliteDefinition>(source, more, RULES);
  const definition = checkDefinition(options);
  const config = toConfig(options, SQLITE_KIND);
  if (config.hrana !== undefined) {
    if (options.network === undefined) {
      const { openInWorker } = await import("./sqlite/thread/open-in-worker.ts");
      return (await openInWorker(config, definition, options)) as SqliteHandle<Functions>;
    }
    const text =
      "With the option network, the Hrana listener runs in this thread, so a synchronous driver must run in another";
    options.logger.log("warn", "configuration_doubtful", text);
  }
  return (await openInThisThread(config, definition, options)) as SqliteHandle<Functions>;
}
