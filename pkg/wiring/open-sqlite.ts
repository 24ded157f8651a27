import { existsSync, statSync } from "node:fs";
import path from "node:path";
import type { Config } from "../config/index.js";
import { sqliteFile } from "../data-dir/layout.js";
import { ANY } from "../replication/options/rules.js";
import { threadProgram } from "../runtime/node/threads.js";
import { SqliteNode } from "../sqlite/database.js";
import { checkDefinition } from "../sqlite/definition.js";
import { invalid } from "../sqlite/errors.js";
import { SqliteMachine } from "../sqlite/machine.js";
import type { TransactionFunctions } from "../sqlite/transactions.js";
import type { SqliteDatabase, SqliteDefinition } from "../sqlite/types.js";
import { checkStateKind } from "./kinds/check-kind.js";
import { SQLITE_KIND } from "./kinds/sqlite.js";
import { openNode, withReplica } from "./open-node.js";
import {
  type NodeSource,
  type OpenOptions,
  readArguments,
  toConfig,
} from "./settings/config-sources.js";

export type SqliteOptions<Functions extends TransactionFunctions = TransactionFunctions> =
  SqliteDefinition<Functions> & OpenOptions;

/** The second member gives the parameters of inline functions their types. */
type Inferred<Functions extends TransactionFunctions> = SqliteOptions<Functions> & SqliteDefinition;

/** `checkDefinition` checks the values. A database without one of these would lack data or rules. */
const RULES = {
  migrations: { ...ANY, resembles: /^migrat|^schema/ },
  from: { ...ANY, resembles: /^from|^source/ },
  baseline: { ...ANY, resembles: /^baseline/ },
  transactions: { ...ANY, resembles: /^functions$/ },
  version: { ...ANY, resembles: /version$/ },
};

/**
 * Starts a node of a replicated SQLite database in the configured mode. It resolves when `from` and
 * `migrations` are applied, or when the cluster has had no leader for 3 s; see `ready`.
 * @throws SqliteError if a migration fails; ReplicationError `CONFLICT` if one was edited, and
 * `INVALID` for `multi_region`
 */
export async function openSqlite<Functions extends TransactionFunctions = Record<never, never>>(
  source?: NodeSource<Inferred<Functions>>,
  more?: Inferred<Functions>,
): Promise<SqliteDatabase<Functions>> {
  const options = readArguments<SqliteDefinition>(source, more, RULES);
  const { logger, from } = options;
  const definition = checkDefinition(options);
  const config = toConfig(options, SQLITE_KIND);
  if (existsSync(config.dataDir) && statSync(config.dataDir).isFile())
    throw invalid(
      `${config.dataDir} is a file, not a data directory: pass { dataDir, from: FILE }`,
    );
  return openNode(config, options, async (system, onClosed) => {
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
    const all = { ...options, kind: SQLITE_KIND, gatePort: machine.gatePort };
    return withReplica(system, config, machine, all, async ({ replicator }) => {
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
    });
  });
}

function replicaFile(config: Config, from: string | undefined): string {
  const file = path.resolve(sqliteFile(config));
  if (from === undefined || path.dirname(path.resolve(from)) !== path.dirname(file)) return file;
  throw invalid(`${from} is in the replica's own directory: move it elsewhere`);
}
