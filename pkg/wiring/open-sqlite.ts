import path from "node:path";
import type { Config } from "../config/index.js";
import { sqliteFile } from "../data-dir/layout.js";
import type { AnyReplicator } from "../replication/client/index.js";
import type { WithAnyLogger } from "../runtime/index.js";
import { threadProgram } from "../runtime/node/threads.js";
import { SqliteNode } from "../sqlite/database.js";
import { checkDefinition } from "../sqlite/definition.js";
import { invalid } from "../sqlite/errors.js";
import { SqliteMachine } from "../sqlite/machine.js";
import type { TransactionFunctions } from "../sqlite/transactions.js";
import type { SqliteDatabase, SqliteDefinition } from "../sqlite/types.js";
import { type CreateReplicatorOptions, createReplicatorOn } from "./create-replicator.js";
import { checkMode, checkStateKind } from "./kinds/check-kind.js";
import { SQLITE_KIND } from "./kinds/sqlite.js";
import { openApplicationNode } from "./open-state-machine.js";
import type { ConfigSources } from "./settings/config-sources.js";

export type SqliteOptions<Functions extends TransactionFunctions = TransactionFunctions> =
  SqliteDefinition<Functions> & ConfigSources & WithAnyLogger<CreateReplicatorOptions>;

const OPTIONS =
  "env dataDir settings migrations from transactions version logger metrics limits network".split(
    " ",
  );

/**
 * Starts a node of a replicated SQLite database in the configured mode. It resolves when `from` and
 * `migrations` are applied, or when the cluster has had no leader for 3 s; see `ready`.
 * @throws SqliteError if a migration fails; ReplicationError `CONFLICT` if one was edited, and
 * `INVALID` for `multi_region`
 */
export async function openSqlite<Functions extends TransactionFunctions = Record<never, never>>(
  given: SqliteOptions<Functions> = {},
  more: WithAnyLogger<CreateReplicatorOptions> = {},
): Promise<SqliteDatabase<Functions>> {
  if (typeof given !== "object")
    throw invalid("openSqlite takes options, such as { dataDir, from }");
  const all = { ...given, ...more };
  const unknown = Object.keys(all).find((key) => !OPTIONS.includes(key));
  if (unknown !== undefined) throw invalid(`option ${unknown} is not one of ${OPTIONS.join(", ")}`);
  const { env, dataDir, settings, migrations, from, transactions, version, ...rest } = all;
  const definition = checkDefinition({ migrations, from, transactions, version });
  // Before the settings are loaded, which would ask for the region's other settings first.
  checkMode(SQLITE_KIND, settings?.["cluster.mode"] ?? env?.NORNICDB_CLUSTER_MODE);
  return openApplicationNode(
    SQLITE_KIND,
    { env, dataDir, settings },
    rest,
    async (system, config, options) => {
      const { logger, onClosed } = options;
      checkStateKind(config, SQLITE_KIND, system.fileSystem);
      const machine = await SqliteMachine.open({
        file: replicaFile(config, from),
        program: threadProgram("sqlite-worker", import.meta.url),
        newestVersion: definition.version,
        functions: definition.transactions,
        node: {
          replicationDir: config.cluster.dataDir,
          isStandalone: config.mode === "standalone",
        },
        logger,
        onClosed,
      });
      let replicator: AnyReplicator | undefined;
      try {
        replicator = createReplicatorOn(system, config, machine, { ...options, kind: SQLITE_KIND });
        const node = new SqliteNode({
          ...system,
          replicator,
          machine,
          definition,
          logger,
          readLevel: config.cluster.readConsistency,
          hasLagLimit: config.cluster.maxLagEntries !== null,
          commitTimeoutMs: config.logKeeping.commitTimeoutMs,
        });
        await node.start();
        return node as SqliteDatabase<Functions>;
      } catch (error) {
        await replicator?.shutdown().catch(() => {});
        await machine.close().catch(() => {});
        throw error;
      }
    },
  );
}

function replicaFile(config: Config, from: string | undefined): string {
  const file = path.resolve(sqliteFile(config));
  if (from === undefined || path.dirname(path.resolve(from)) !== path.dirname(file)) return file;
  throw invalid(`${from} is in the replica's own directory: move it elsewhere`);
}
