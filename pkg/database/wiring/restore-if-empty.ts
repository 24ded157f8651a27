import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { replay } from "../../backup/recovery/replay.ts";
import type { Config } from "../../config/index.ts";
import { databaseFile, directoriesIn, FILES, walDirectory } from "../../data-dir/layout.ts";
import { RestoreTarget } from "../../data-dir/restore-target.ts";
import { STORED_GRAPH } from "../../data-dir/stored-kinds.ts";
import type { StateMachine } from "../../replication/ports/index.ts";
import { fileStamp } from "../../replication/set-aside/inventory.ts";
import type { Logger } from "../../runtime/index.ts";
import { systemClock } from "../../runtime/node/time.ts";
import type { NodeSystem } from "../../wiring/node-system.ts";
import { checkBackup } from "../../wiring/restore/backup-check.ts";
import { awaitFounding, isRestoreDeferred } from "../../wiring/restore/empty-cluster.ts";
import { takeBackupOver, withBackup } from "../../wiring/restore/restore-if-empty.ts";
import { stageNode } from "./stage-node.ts";

/**
 * BK-12: restores the backup into a node that has neither a store nor a log. The caller
 * holds the directory lock.
 * @throws ReplicationError if the backup cannot be restored; the directory then stays empty
 */
export async function restoreIfEmpty(
  config: Config,
  logger: Logger,
  system: NodeSystem,
  signal?: AbortSignal,
): Promise<void> {
  const { fileSystem } = system;
  const directories = directoriesIn(config);
  // The emptied replica of a cluster must not become a database of its own.
  if (existsSync(join(directories.replicationDir, FILES.rejoining))) return;
  const target = new RestoreTarget(directories, fileSystem);
  const intent = join(config.dataDir, FILES.restoringAtStart);
  const isEmpty =
    ![databaseFile(directories), walDirectory(directories)].some(existsSync) ||
    isRestoreDeferred(config, fileSystem);
  const isDue = target.isInterrupted() ? existsSync(intent) : isEmpty;
  if (isDue) await checkBackup({ config, system, logger, appliedIndex: 0, signal });
  const founding = isDue ? await awaitFounding(config, system, logger) : undefined;
  if (founding !== undefined) {
    await withBackup(config, async (repository) => {
      const { url } = repository.store;
      const { found, claim } = await takeBackupOver(repository, config, STORED_GRAPH, logger);
      if (found === undefined) return claim(directories.replicationDir);
      const source = {
        ...found,
        load: (storage: StateMachine) => replay(found.plan, repository, storage),
      };
      await target.clearStage();
      const wanted = config.nodeId ?? target.nodeId() ?? null;
      const options = {
        source,
        stage: target.stage,
        wanted,
        joins: false,
        bootstrap: undefined,
        ...founding,
      };
      try {
        const { nodeId, position } = await stageNode(options, "graph");
        await claim(target.stage.replicationDir);
        writeFileSync(intent, "", { flush: true });
        await fileSystem.syncDirectory(config.dataDir);
        await target.swap(nodeId, fileStamp(systemClock.wallMs()));
        const text = `Restored the backup up to position ${position.index}`;
        logger.log("info", "backup_restored", text, { url, index: position.index });
      } finally {
        await target.clearStage();
      }
    });
  }
  if (!target.isInterrupted()) rmSync(intent, { force: true });
}
