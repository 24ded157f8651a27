import { join } from "node:path";
import { parseNodeId } from "../../../../pkg/base/index.ts";
import { formatHostPort, type LoadedConfig } from "../../../../pkg/config/index.ts";
import {
  IDENTITY_FILE,
  loadOrCreateIdentity,
  type StoredIdentity,
} from "../../../../pkg/data-dir/identity.ts";
import { walDirectory } from "../../../../pkg/data-dir/layout.ts";
import { RestoreTarget } from "../../../../pkg/data-dir/restore-target.ts";
import { NodeHistory } from "../../../../pkg/replication/history/index.ts";
import {
  type RecoveryInfo,
  readRecoveryInfo,
  type StoppedMember,
} from "../../../../pkg/replication/raft/force-recovery.ts";
import { noMetrics, silentLogger } from "../../../../pkg/runtime/index.ts";
import { openSegmentedLog } from "../../../../pkg/wal/index.ts";
import { hasRunInPair } from "../../../../pkg/wiring/modes/mode-change.ts";
import type { NodeSystem } from "../../../../pkg/wiring/node-system.ts";
import { EXIT } from "../../../exit-codes.ts";
import { Failure } from "../../failure.ts";
import { directoriesOf } from "../../settings.ts";
import { DIRECTORY_HINT } from "../wal.ts";

export interface OpenMember extends StoppedMember {
  readonly identity: StoredIdentity;
  /** A standalone node takes its configured id, which is not stored yet. */
  readonly isRenamed: boolean;
  readonly info: RecoveryInfo;
}

/** Locks the directory of a stopped node, and opens its log for the duration of `use`. */
export async function withStoppedMember<T>(
  loaded: LoadedConfig,
  system: NodeSystem,
  use: (member: OpenMember) => Promise<T>,
): Promise<T> {
  const { config } = loaded;
  const { fileSystem } = system;
  const directories = directoriesOf(loaded);
  const directory = directories.replicationDir;
  if (!fileSystem.exists(join(directory, IDENTITY_FILE)))
    throw new Failure(
      EXIT.failed,
      "NO_DATA",
      `there is no node.json in ${directory}`,
      DIRECTORY_HINT,
    );
  const lock = await new RestoreTarget(directories, fileSystem).lock();
  try {
    const wanted = { nodeId: config.nodeId, clusterId: config.cluster.clusterId };
    const stored = await loadOrCreateIdentity({ ...wanted, nodeId: null }, directory, system);
    const log = await openSegmentedLog({
      directory: walDirectory(directories),
      fileSystem,
      clock: system.clock,
      logger: silentLogger,
      metrics: noMetrics,
      clusterId: stored.clusterId,
    });
    try {
      const info = readRecoveryInfo({ log, directory, fileSystem });
      // No peer knows a standalone node by its id, so it can take the configured one.
      const isStandalone = !info.members && !hasRunInPair(log);
      const newId = isStandalone ? parseNodeId(config.nodeId ?? "") : undefined;
      const identity = newId
        ? { ...stored, nodeId: newId }
        : await loadOrCreateIdentity(wanted, directory, system);
      const { nodeId, diskId } = identity;
      const self = { id: nodeId, address: formatHostPort(config.cluster.advertise), disk: diskId };
      const history = new NodeHistory({ ...system, directory, nodeId, log, logger: silentLogger });
      return await use({ self, log, history, identity, info, isRenamed: nodeId !== stored.nodeId });
    } finally {
      await log.close();
    }
  } finally {
    lock.release();
  }
}
