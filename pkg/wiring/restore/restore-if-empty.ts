import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type Catalog, isBlank } from "../../backup/catalog.ts";
import { isEncrypted, KEY_REMEDY } from "../../backup/encryption.ts";
import { BackupError } from "../../backup/errors.ts";
import { ClaimFile } from "../../backup/ownership/claim-file.ts";
import { grantOf, requestHandover } from "../../backup/ownership/request-handover.ts";
import { planRecovery } from "../../backup/recovery/plan.ts";
import { originOf } from "../../backup/recovery/replay.ts";
import { chooseHistory } from "../../backup/recovery/target.ts";
import { Repository } from "../../backup/repository.ts";
import { openStore } from "../../backup/stores/open-store.ts";
import { sh } from "../../base/shell.ts";
import type { Config } from "../../config/index.ts";
import { FILES, PENDING_RESTORE, walDirectory } from "../../data-dir/layout.ts";
import { type StoredKind, storedKind } from "../../data-dir/stored-kinds.ts";
import { HISTORY_FILE } from "../../replication/history/index.ts";
import { ReplicationError } from "../../replication/index.ts";
import type { StateMachine } from "../../replication/ports/index.ts";
import { replaceFile } from "../../runtime/files.ts";
import type { Logger } from "../../runtime/index.ts";
import { systemRandom } from "../../runtime/node/random.ts";
import { systemTimers } from "../../runtime/node/time.ts";
import { backupUrlOf, toBackupAccess } from "../backup/backup-setup.ts";
import { type NodeSystem, nodeSystem } from "../node-system.ts";
import { requireVolume } from "./backup-content.ts";
import { awaitFounding, isRestoreDeferred } from "./empty-cluster.ts";
import { backupContent, stageApplication } from "./stage-application.ts";

const SETTING = "NORNICDB_BACKUP_RESTORE_IF_EMPTY";

/** BK-12: stages a restore of the backup in place, if the open state machine and its log are empty. */
export async function stageRestoreIfEmpty(
  config: Config,
  application: StoredKind,
  stateMachine: StateMachine,
  logger: Logger,
  system: NodeSystem,
): Promise<void> {
  const { fileSystem } = system;
  const replicationDir = config.cluster.dataDir;
  const stage = { dataDir: config.dataDir, replicationDir };
  const intent = join(replicationDir, PENDING_RESTORE.downloading);
  if (existsSync(intent)) {
    for (const name of [
      FILES.wal,
      HISTORY_FILE,
      FILES.restoredFrom,
      PENDING_RESTORE.log,
      PENDING_RESTORE.snapshot,
    ])
      rmSync(join(replicationDir, name), { recursive: true, force: true });
  }
  if (existsSync(join(replicationDir, FILES.rejoining))) return;
  if (existsSync(walDirectory(stage)) && !isRestoreDeferred(config, fileSystem)) return;
  if ((await stateMachine.getWALPosition()).index > 0) return;
  await fileSystem.makeDirectory(replicationDir);
  const founding = await awaitFounding(config, system, logger);
  if (founding !== undefined)
    await withBackup(config, async (repository) => {
      const { found, claim } = await takeBackupOver(repository, config, application, logger);
      await claim(replicationDir);
      if (found === undefined) return;
      const source = { ...found, application, ...(await backupContent(found.plan, repository)) };
      await replaceFile(fileSystem, intent, []);
      await stageApplication({
        source,
        stage,
        wanted: config.nodeId,
        joins: false,
        bootstrap: undefined,
        ...founding,
      });
    });
  rmSync(intent, { force: true });
  await fileSystem.syncDirectory(replicationDir);
}

export async function withBackup(
  config: Config,
  use: (repository: Repository) => Promise<void>,
): Promise<void> {
  const url = backupUrlOf(config, config.backup.url ?? "");
  const { location, encryptionKey } = toBackupAccess(config, url);
  const store = await openStore(location, systemTimers, systemRandom);
  try {
    requireVolume(config);
    await use(new Repository(store, encryptionKey, systemRandom));
  } catch (cause) {
    if (!(cause instanceof BackupError)) throw cause;
    const message = `the node is empty and does not start, because its backup cannot be restored: ${cause.message}`;
    const hint = cause.needsTarget ? `use nornicctl restore: ${cause.hint}` : cause.hint;
    throw new ReplicationError("STORAGE_FAILED", message, { field: SETTING, hint }, { cause });
  } finally {
    store.close();
  }
}

/**
 * Waits until the backup's writer has finished, and plans the restore. A standalone node also
 * restores without a handover; its claim then makes it refuse writes.
 * @returns `claim` records in a replication directory that its node may continue the backup
 */
export async function takeBackupOver(
  repository: Repository,
  config: Config,
  kind: StoredKind,
  logger: Logger,
) {
  const { url } = repository.store;
  const system = nodeSystem();
  const before = await repository.catalog();
  // A node with a wrong key, kind or cluster id must not interrupt the running one.
  if (!repository.isEncrypted && (await isEncrypted(before, repository)))
    throw new BackupError("BACKUP_KEY", "it is encrypted, and no key is set", KEY_REMEDY);
  await latestState(repository, before, config, kind);
  const records = config.backup.appendOnly ? repository.writeOnce() : repository;
  const isStandalone = config.mode === "standalone";
  const deps = { ...system, repository: records, logger };
  const final = await requestHandover(deps).catch((error: unknown) => {
    // The archiver repeats the request, and reports its failure.
    if (isStandalone && error instanceof BackupError) return undefined;
    throw error;
  });
  if (final === undefined && !isStandalone)
    throw new BackupError(
      "BACKUP_TARGET",
      "a running node writes to it, and has not handed it over",
      "stop that node first. For a copy, run nornicctl restore and set another NORNICDB_BACKUP_URL",
    );
  const grant = final ?? grantOf(await repository.catalog(), undefined);
  const found = await latestState(repository, grant.catalog, config, kind);
  if (found === undefined) {
    const text = `The backup at ${url} has no data; starting a new database`;
    logger.log("warn", "backup_empty", text, { url });
  } else logger.log("info", "backup_restoring", `The node is empty; restoring ${url}`, { url });
  const claim = (directory: string): Promise<void> =>
    new ClaimFile(system.fileSystem, directory, url).write(grant.claim);
  return { found, claim };
}

/** @returns undefined if nothing was ever written to the backup */
async function latestState(
  repository: Repository,
  catalog: Catalog,
  { cluster: { clusterId: wantedCluster } }: Config,
  kind: StoredKind,
) {
  const { histories, nested } = catalog;
  if (histories.every(isBlank) && nested.length === 0) return undefined;
  const history = chooseHistory(catalog, repository.store.url, {});
  const plan = planRecovery(history, history.end.index);
  const { clusterId, model, sizeBytes } = await originOf(plan, repository);
  if (model === kind.regionName) {
    const hint = "restore it in mode multi_region with nornicctl restore";
    throw new BackupError("BACKUP_TARGET", "it is the backup of a region", hint);
  }
  if (model !== kind.name) {
    const message = `it holds ${storedKind(model).description}, not ${kind.description}`;
    throw new BackupError("BACKUP_TARGET", message, "set another NORNICDB_BACKUP_URL");
  }
  if (clusterId !== wantedCluster) {
    const hint = `set ${sh`NORNICDB_CLUSTER_RAFT_CLUSTER_ID=${clusterId}`}, or another NORNICDB_BACKUP_URL`;
    const message = `it belongs to cluster ${clusterId}, not ${wantedCluster}`;
    throw new BackupError("BACKUP_TARGET", message, hint);
  }
  return { clusterId, history: history.log, plan, sizeBytes };
}
