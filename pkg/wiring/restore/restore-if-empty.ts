import { existsSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { isUnused } from "../../backup/catalog.js";
import { BackupError } from "../../backup/errors.js";
import { planRecovery } from "../../backup/recovery/plan.js";
import { originOf, replay } from "../../backup/recovery/replay.js";
import { chooseHistory } from "../../backup/recovery/target.js";
import { Repository } from "../../backup/repository.js";
import { openStore } from "../../backup/stores/open-store.js";
import type { Config } from "../../config/index.js";
import type { ApplicationKind, StateKind } from "../../data-dir/identity.js";
import { databaseFile, PENDING_RESTORE, walDirectory } from "../../data-dir/layout.js";
import { REJOINING } from "../../data-dir/rejoin.js";
import { RestoreTarget } from "../../data-dir/restore-target.js";
import { HISTORY_FILE } from "../../replication/history/index.js";
import { ReplicationError } from "../../replication/index.js";
import type { StateMachine } from "../../replication/ports/index.js";
import { writeChunks } from "../../replication/snapshot/snapshot-file.js";
import type { FileSystem, Logger } from "../../runtime/index.js";
import { nodeFileSystem } from "../../runtime/node/file-system.js";
import { systemRandom } from "../../runtime/node/random.js";
import { systemClock, systemTimers } from "../../runtime/node/time.js";
import { backupUrlOf, toBackupAccess } from "../backup/backup-setup.js";
import { STATE_NAMES } from "../state-kind.js";
import { RESTORED_FROM_FILE } from "./restored-from.js";
import { backupContent, stageApplication } from "./stage-application.js";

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
      const found = await latestState(repository, config, "graph", logger);
      if (found === undefined) return;
      const source = {
        ...found,
        load: (storage: StateMachine) => replay(found.plan, repository, storage),
      };
      const { stageNode } = await import("../../database/wiring/stage-node.js");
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

/** Like `restoreIfEmpty`, for a state machine that is already open: stages a restore in place. */
export async function stageRestoreIfEmpty(
  config: Config,
  application: ApplicationKind,
  stateMachine: StateMachine,
  logger: Logger,
): Promise<void> {
  const fileSystem = nodeFileSystem();
  const replicationDir = config.cluster.dataDir;
  const stage = { dataDir: config.dataDir, replicationDir };
  const intent = join(replicationDir, PENDING_RESTORE.downloading);
  if (existsSync(intent)) {
    for (const name of [
      "wal",
      HISTORY_FILE,
      RESTORED_FROM_FILE,
      PENDING_RESTORE.log,
      PENDING_RESTORE.snapshot,
    ])
      rmSync(join(replicationDir, name), { recursive: true, force: true });
  }
  if ([walDirectory(stage), join(replicationDir, REJOINING)].some(existsSync)) return;
  if ((await stateMachine.getWALPosition()).index > 0) return;
  await fileSystem.makeDirectory(replicationDir);
  await withBackup(config, async (repository) => {
    const found = await latestState(repository, config, application, logger);
    if (found === undefined) return;
    const source = { ...found, application, ...(await backupContent(found.plan, repository)) };
    await writeChunks(fileSystem, intent, []);
    await stageApplication({
      source,
      stage,
      wanted: config.nodeId,
      joins: false,
      bootstrap: undefined,
    });
  });
  rmSync(intent, { force: true });
  await fileSystem.syncDirectory(replicationDir);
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
  { cluster: { clusterId: wantedCluster } }: Config,
  kind: StateKind,
  logger: Logger,
) {
  const { url } = repository.store;
  const catalog = await repository.catalog();
  const { histories, nested } = catalog;
  const isBlank = histories.every(
    (one) => isUnused(one) && one.end.index === (one.segments.at(-1)?.index ?? 0),
  );
  if (isBlank && nested.length === 0) {
    const text = `The backup at ${url} has no data; starting a new database`;
    logger.log("warn", "backup_empty", text, { url });
    return undefined;
  }
  const history = chooseHistory(catalog, repository.store.url, {});
  const plan = planRecovery(history, history.end.index);
  const { clusterId, model } = await originOf(plan, repository);
  if (model === "region") {
    const hint = "restore it in mode multi_region with nornicctl restore";
    throw new BackupError("BACKUP_TARGET", "it is the backup of a region", hint);
  }
  if (model !== kind) {
    const message = `it holds ${STATE_NAMES[model]}, not ${STATE_NAMES[kind]}`;
    throw new BackupError("BACKUP_TARGET", message, "set another NORNICDB_BACKUP_URL");
  }
  if (clusterId !== wantedCluster) {
    const hint = `set NORNICDB_CLUSTER_RAFT_CLUSTER_ID=${clusterId}, or another NORNICDB_BACKUP_URL`;
    const message = `it belongs to cluster ${clusterId}, not ${wantedCluster}`;
    throw new BackupError("BACKUP_TARGET", message, hint);
  }
  logger.log("info", "backup_restoring", `The node is empty; restoring ${url}`, { url });
  return { clusterId, history: history.log, plan };
}
