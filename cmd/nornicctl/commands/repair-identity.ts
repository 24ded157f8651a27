/** Rewrites a corrupt `node.json` or `history.json` beside a valid log. */

import { join } from "node:path";
import { formatHostPort, type LoadedConfig } from "../../../pkg/config/index.ts";
import {
  IDENTITY_FILE,
  newIdentity,
  peekIdentity,
  type StoredIdentity,
  writeIdentity,
} from "../../../pkg/data-dir/identity.ts";
import { walDirectory } from "../../../pkg/data-dir/layout.ts";
import { RestoreTarget } from "../../../pkg/data-dir/restore-target.ts";
import { STORED_GRAPH } from "../../../pkg/data-dir/stored-kinds.ts";
import {
  HISTORY_FILE,
  type HistoryLocation,
  readHistoryFile,
  writeStoredHistory,
} from "../../../pkg/replication/history/history-file.ts";
import { allMembers } from "../../../pkg/replication/raft/core/membership.ts";
import { readRecoveryInfo } from "../../../pkg/replication/raft/force-recovery.ts";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.ts";
import { systemRandom } from "../../../pkg/runtime/node/random.ts";
import { type LogView, readLog } from "../../../pkg/wal/index.ts";
import { historyFromBackup } from "../../../pkg/wiring/copies/history-from-backup.ts";
import { withBackupCopies } from "../../../pkg/wiring/copies/open-backup-copies.ts";
import { EXIT } from "../../exit-codes.ts";
import { Failure, usageError } from "../failure.ts";
import type { CommandResult } from "../output.ts";
import { directoriesOf } from "../settings.ts";
import { type StateOptions, withStoppedNode } from "./stopped-state.ts";
import { requireLog } from "./wal.ts";

const locationOf = (loaded: LoadedConfig): HistoryLocation => ({
  fileSystem: nodeFileSystem(),
  directory: directoriesOf(loaded).replicationDir,
});

/** A `node.json` that names a format is not corrupt: it is a marker, or from a newer version. */
export function corruptIdentityFiles(loaded: LoadedConfig): string[] {
  const location = locationOf(loaded);
  const { fileSystem, directory } = location;
  const path = join(directory, IDENTITY_FILE);
  if (!fileSystem.exists(path)) return [];
  // A forbidden file keeps its system error.
  fileSystem.open(path, "read").close();
  return [
    ...(peekIdentity(fileSystem, directory).stored?.format === undefined ? [IDENTITY_FILE] : []),
    ...(readHistoryFile(location) === undefined ? [HISTORY_FILE] : []),
  ];
}

/** @throws LogError `LOG_FOREIGN` if the log belongs to another cluster than the settings name */
export async function repairIdentity(
  loaded: LoadedConfig,
  options: StateOptions,
): Promise<CommandResult> {
  const directories = directoriesOf(loaded);
  const { fileSystem, directory } = locationOf(loaded);
  requireLog(walDirectory(directories));
  const files = corruptIdentityFiles(loaded);
  const state = await kindNameOf(loaded, options);
  const lock = await new RestoreTarget(directories, fileSystem).lock();
  try {
    const log = readLog(
      { fileSystem, directory: walDirectory(directories) },
      loaded.config.cluster.clusterId,
    );
    const identity = files.includes(IDENTITY_FILE) ? identityOf(loaded, log) : undefined;
    const lines = files.includes(HISTORY_FILE) ? [await repairHistory(loaded, log)] : [];
    if (identity !== undefined) {
      await writeIdentity(fileSystem, directory, { ...identity, state });
      lines.push(`${IDENTITY_FILE}: rewritten for ${identity.nodeId}`);
    }
    const text = `${lines.join("\n") || "nothing was changed: no identity file is corrupt"}\n`;
    return { exit: EXIT.ok, json: { repaired: files }, text };
  } finally {
    lock.release();
  }
}

/** Undefined if the files do not show it: an application's state machine may wrap the graph's store. */
async function kindNameOf(
  loaded: LoadedConfig,
  options: StateOptions,
): Promise<string | undefined> {
  try {
    const name = await withStoppedNode(
      loaded,
      { ...options, access: "read" },
      async ({ kind }) => kind.name,
    );
    return name === STORED_GRAPH.name ? undefined : name;
  } catch (error) {
    if (error instanceof Failure && error.code === "NO_DATA") return undefined;
    throw error;
  }
}

function identityOf(loaded: LoadedConfig, log: LogView): StoredIdentity {
  const { mode, nodeId: configured, cluster } = loaded.config;
  const location = locationOf(loaded);
  const membership = readRecoveryInfo({ ...location, log }).members?.membership;
  const former =
    membership === undefined
      ? mode === "standalone" && readHistoryFile(location)?.own.timelines.at(-1)?.writer
      : allMembers(membership).find(({ address }) => address === formatHostPort(cluster.advertise))
          ?.id;
  const nodeId = configured ?? (former || null);
  if (nodeId === null && (mode !== "standalone" || membership !== undefined))
    throw usageError(
      "nothing was changed: the node's id is unknown",
      "set NORNICDB_CLUSTER_NODE_ID",
    );
  const identity = newIdentity({ nodeId, clusterId: cluster.clusterId }, systemRandom);
  // Nothing proves whose votes this directory holds, so only a sole voter keeps its disk id.
  const [voter, ...others] = membership?.voters ?? [];
  const diskId = others.length === 0 && voter?.id === nodeId ? voter.disk : null;
  return { ...identity, diskId: diskId ?? identity.diskId };
}

function repairHistory(loaded: LoadedConfig, log: LogView): Promise<string> {
  const location = locationOf(loaded);
  return withBackupCopies(loaded.config, async (backup) => {
    const [unknown] = backup.unknown;
    if (unknown !== undefined) {
      const cause = `nothing was changed: the backup cannot be read: ${unknown.reason}`;
      throw new Failure(EXIT.failed, "CONFLICT", cause, unknown.remedy ?? "nornicctl doctor");
    }
    const history = await historyFromBackup(log, backup);
    await writeStoredHistory(location, history);
    if (history.origin !== null) return `${HISTORY_FILE}: copied from the backup`;
    return `${HISTORY_FILE}: reset, because no backup shares a write with the log; run nornicctl doctor after the start`;
  });
}
