import { existsSync, statSync } from "node:fs";
import type { RequestListener } from "node:http";
import path from "node:path";
import type { ExtendAdmin } from "../../../admin/admin-listener.ts";
import type { Config } from "../../../config/index.ts";
import { sqliteFile } from "../../../data-dir/layout.ts";
import { expectSupervisors } from "../../../replication/client/cluster-application.ts";
import { threadProgram } from "../../../runtime/node/threads.ts";
import type { CheckedDefinition } from "../../../sqlite/api/definition.ts";
import type { SqliteHandle } from "../../../sqlite/api/types.ts";
import { invalid } from "../../../sqlite/errors.ts";
import { serveReclaim } from "../../../sqlite/node/reclaim.ts";
import { SqliteNode, type SqliteNodeDeps } from "../../../sqlite/node/sqlite-node.ts";
import { SqliteMachine, type SqliteMachineDeps } from "../../../sqlite/replica/machine.ts";
import { checkStateKind } from "../../kinds/check-kind.ts";
import { SQLITE_KIND } from "../../kinds/sqlite.ts";
import type { LocalAdmin } from "../../local-admin.ts";
import { openNode, withReplica } from "../../open-node.ts";
import type { NodeArguments } from "../../settings/config-sources.ts";
import { Transactions } from "./transactions.ts";

interface LocalOptions extends NodeArguments, Pick<SqliteMachineDeps, "relayFunctions"> {
  readonly localAdmin?: LocalAdmin;
  readonly stopping?: AbortSignal;
  /** Called before the node starts, which awaits its result. */
  readonly onCreated?: (node: SqliteNode, machine: SqliteMachine) => unknown;
  readonly beforeUnlock?: Iterable<() => void>;
  readonly onStopped?: () => void;
}

/** Starts a SQLite node whose state machine, queries and listeners run in the calling thread. */
export async function openInThisThread(
  config: Config,
  definition: CheckedDefinition,
  options: LocalOptions,
): Promise<SqliteHandle> {
  const { logger, relayFunctions } = options;
  if (existsSync(config.dataDir) && statSync(config.dataDir).isFile())
    throw invalid(
      `${config.dataDir} is a file, not a data directory: pass { dataDir, from: FILE }`,
    );
  return openNode(config, options, async (system, unlock) => {
    checkStateKind(config, SQLITE_KIND, system.fileSystem);
    const machine = await SqliteMachine.open({
      file: replicaFile(config, definition.from),
      program: threadProgram("sqlite-worker", import.meta.url),
      newestVersion: definition.version,
      functions: definition.transactions,
      node: {
        replicationDir: config.cluster.dataDir,
        isStandalone: config.mode === "standalone",
      },
      logger,
      relayFunctions,
      reserveBytes: config.diskReserveBytes,
      onClosed() {
        for (const release of options.beforeUnlock ?? []) release();
        unlock();
        options.onStopped?.();
      },
    });
    // The admin listener opens when the node starts.
    let transactions: Transactions;
    let openLocalSql: (() => Promise<RequestListener>) | undefined;
    const extendAdmin: ExtendAdmin = async (metrics) =>
      (await import("./admin-extension.ts")).sqliteAdmin(transactions, metrics, openLocalSql);
    const all = {
      ...options,
      extendAdmin,
      kind: SQLITE_KIND,
      gatePort: machine.gatePort,
    };
    return withReplica(system, config, machine, all, async ({ replicator }) => {
      const deps = {
        ...system,
        replicator,
        machine,
        definition,
        hasBackup: config.backup.url !== null,
        logger,
        readLevel: config.cluster.readConsistency,
        hasLagLimit:
          config.cluster.maxLagEntries !== null || Boolean(config.cluster.maxStalenessMs),
        commitTimeoutMs: config.logKeeping.commitTimeoutMs,
      };
      expectSupervisors(replicator);
      const node = await createNode(deps, config, options.metrics);
      transactions = new Transactions(node, system);
      if (!definition.hasOnlyFiles)
        openLocalSql = async () =>
          (await import("./local-sql.ts")).serveLocalSql(node, deps, config);
      serveReclaim(node, machine, replicator);
      await options.onCreated?.(node, machine);
      await node.start();
      return node;
    });
  });
}

function replicaFile(config: Config, from: string | undefined): string {
  const file = path.resolve(sqliteFile(config));
  if (from === undefined || path.dirname(path.resolve(from)) !== path.dirname(file)) return file;
  throw invalid(`${from} is in the replica's own directory: move it elsewhere`);
}

async function createNode(
  deps: SqliteNodeDeps,
  config: Config,
  metrics: LocalOptions["metrics"],
): Promise<SqliteNode> {
  if (config.hrana === undefined) return new SqliteNode(deps);
  const { ServingNode } = await import("./serving-node.ts");
  return new ServingNode(deps, config, config.hrana.address, metrics);
}
