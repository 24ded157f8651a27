import { existsSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import {
  BackupError,
  chooseHistory,
  isUnused,
  openStore,
  originOf,
  planRecovery,
  Repository,
  replay,
} from "../../backup/index.js";
import type { Config } from "../../config/index.js";
import { ReplicationError } from "../../replication/index.js";
import type { FileSystem, Logger } from "../../runtime/index.js";
import {
  nodeFileSystem,
  systemClock,
  systemRandom,
  systemTimers,
} from "../../runtime/node/index.js";
import { backupUrlOf, toBackupAccess } from "../backup/backup-setup.js";
import { databaseFile, walDirectory } from "../data-layout.js";
import { REJOINING } from "../rejoin.js";
import { RestoreTarget } from "./restore-target.js";
import { type RestoreSource, stageNode } from "./stage-node.js";

const SETTING = "NORNICDB_BACKUP_RESTORE_IF_EMPTY";
/** Distinguishes an interrupted restore at start, which is repeated, from an operator's. */
const INTENT_FILE = "restoring-at-start";

/**
 * BK-12: restores the backup into a standalone node that has neither a store nor a log. The caller
 * holds the directory lock.
 * @throws ReplicationError if the backup cannot be restored; the directory then stays empty
 */
export async function restoreIfEmpty(
  config: Config,
  logger: Logger,
  fileSystem: FileSystem = nodeFileSystem(),
): Promise<void> {
  const directories = { dataDir: config.dataDir, replicationDir: config.cluster.dataDir };
  // The emptied replica of a cluster must not become a database of its own.
  if (existsSync(join(directories.replicationDir, REJOINING))) return;
  const target = new RestoreTarget(directories, fileSystem);
  const intent = join(config.dataDir, INTENT_FILE);
  const isEmpty = ![databaseFile(directories), walDirectory(directories)].some(existsSync);
  if (target.isInterrupted() ? existsSync(intent) : isEmpty) {
    await withBackup(config, async (repository) => {
      const { url } = repository.store;
      const source = await latestState(repository, config.cluster.clusterId);
      if (source === undefined) {
        const text = `The backup at ${url} has no data; starting a new database`;
        return logger.log("warn", "backup_empty", text, { url });
      }
      logger.log("info", "backup_restoring", `The node is empty; restoring ${url}`, { url });
      await target.clearStage();
      const wanted = config.nodeId ?? target.nodeId() ?? null;
      const options = { source, stage: target.stage, wanted, joins: false, bootstrap: undefined };
      try {
        const { nodeId, position } = await stageNode(options, "graph");
        writeFileSync(intent, "", { flush: true });
        await fileSystem.syncDirectory(config.dataDir);
        await target.swap(
          nodeId,
          new Date(systemClock.wallMs()).toISOString().replace(/[-:]/g, ""),
        );
        const text = `Restored the backup up to position ${position.index}`;
        logger.log("info", "backup_restored", text, { url, index: position.index });
      } finally {
        await target.clearStage();
      }
    });
  }
  if (!target.isInterrupted()) rmSync(intent, { force: true });
}

async function withBackup(
  config: Config,
  use: (repository: Repository) => Promise<void>,
): Promise<void> {
  const url = backupUrlOf(config, config.backup.url ?? "");
  const { location, encryptionKey } = toBackupAccess(config, url);
  const store = await openStore(location, systemTimers, systemRandom);
  try {
    // A directory store lists a volume that is not mounted as empty.
    const parent = location.s3 === undefined ? dirname(fileURLToPath(url)) : undefined;
    if (parent !== undefined && !existsSync(parent)) {
      const hint = "mount the backup's volume, or create the directory for a first start";
      throw new BackupError("BACKUP_UNAVAILABLE", `${parent} does not exist`, hint);
    }
    await use(new Repository(store, encryptionKey, systemRandom));
  } catch (cause) {
    if (!(cause instanceof BackupError)) throw cause;
    const message = `the node is empty and does not start, because its backup cannot be restored: ${cause.message}`;
    const hint = cause.hint.includes(" --") ? `use nornicctl restore: ${cause.hint}` : cause.hint;
    throw new ReplicationError("STORAGE_FAILED", message, { field: SETTING, hint }, { cause });
  } finally {
    store.close();
  }
}

/** @returns undefined if nothing was ever written to the backup */
async function latestState(
  repository: Repository,
  wantedCluster: string,
): Promise<RestoreSource | undefined> {
  const catalog = await repository.catalog();
  const { histories, nested } = catalog;
  const isBlank = histories.every(
    (one) => isUnused(one) && one.end.index === (one.segments.at(-1)?.index ?? 0),
  );
  if (isBlank && nested.length === 0) return undefined;
  const history = chooseHistory(catalog, repository.store.url, {});
  const plan = planRecovery(history, history.end.index);
  const { clusterId, model } = await originOf(plan, repository);
  if (model === "region") {
    const hint = "restore it in mode multi_region with nornicctl restore";
    throw new BackupError("BACKUP_TARGET", "it is the backup of a region", hint);
  }
  if (clusterId !== wantedCluster) {
    const hint = `set NORNICDB_CLUSTER_RAFT_CLUSTER_ID=${clusterId}, or another NORNICDB_BACKUP_URL`;
    const message = `it belongs to cluster ${clusterId}, not ${wantedCluster}`;
    throw new BackupError("BACKUP_TARGET", message, hint);
  }
  return { clusterId, history: history.log, load: (storage) => replay(plan, repository, storage) };
}
