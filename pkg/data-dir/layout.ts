import path from "node:path";
import { ReplicationError } from "../replication/errors.js";
import type { FileLock, FileSystem, Logger } from "../runtime/index.js";
import { lockObstacle } from "../runtime/node/volume.js";

/** A node's two directories, which may be on different disks. */
export interface DataDirectories {
  /** `NORNICDB_DATA_DIR`. */
  readonly dataDir: string;
  /** `NORNICDB_CLUSTER_DATA_DIR`. */
  readonly replicationDir: string;
}

export const databaseFile = ({ dataDir }: Pick<DataDirectories, "dataDir">): string =>
  path.join(dataDir, "graph.db");

/** The replica of `openSqlite`. */
export const sqliteFile = ({ dataDir }: Pick<DataDirectories, "dataDir">): string =>
  path.join(dataDir, "sqlite", "main.db");

export const walDirectory = ({ replicationDir }: Pick<DataDirectories, "replicationDir">): string =>
  path.join(replicationDir, "wal");

/** The directories in the data directory in which the library keeps an application's state. */
export const STATE_DIRECTORIES: Readonly<Partial<Record<string, string>>> = {
  defined: "snapshots",
  sqlite: "sqlite",
};

/** The files in the replication directory of a restore that the next start completes. */
export const PENDING_RESTORE = {
  /** The entries after the snapshot. The restore is pending while this file exists. */
  log: "pending-restore.log",
  /** Absent if the entries begin at the empty state. */
  snapshot: "pending-restore.snapshot",
  /** The state machine no longer holds the state from before the restore. */
  started: "pending-restore.started",
  /** The replay has succeeded, but the state machine has not made it durable. */
  replayed: "pending-restore.replayed",
  /** `backup.restore_if_empty` is still writing the other files. */
  downloading: "pending-restore.downloading",
} as const;

/** Hints for an unusable directory, by system error code. */
const REMEDIES: Readonly<Record<string, string>> = {
  EROFS: "mount the volume read-write, or choose another directory",
  EACCES: "grant the node's user write permission on the directory",
  EPERM: "grant the node's user write permission on the directory",
  ENOENT: "mount the volume, or choose another directory",
  ENOTDIR: "choose another directory",
};

/**
 * Creates missing directories and locks the data directory.
 * @throws ReplicationError `STORAGE_FAILED` naming the setting of an unusable directory
 * @throws Error with code `ELOCKED` if another process holds the lock
 */
export async function openDirectories(
  { dataDir, replicationDir }: Pick<DataDirectories, "dataDir"> & Partial<DataDirectories>,
  fileSystem: FileSystem,
  logger: Logger,
): Promise<FileLock> {
  if (replicationDir !== undefined && !isInside(replicationDir, dataDir)) {
    await withSettingHint("NORNICDB_CLUSTER_DATA_DIR", () =>
      fileSystem.makeDirectory(replicationDir),
    );
  }
  const lock = await withSettingHint("NORNICDB_DATA_DIR", async () => {
    await fileSystem.makeDirectory(dataDir);
    return fileSystem.lock(path.join(dataDir, "LOCK"));
  });
  const obstacle = lockObstacle(dataDir);
  if (obstacle !== undefined) {
    logger.log(
      "warn",
      "lock_not_shared",
      `Other machines do not see the lock on ${dataDir} (${obstacle}): make sure that only one machine uses the directory`,
    );
  }
  return lock;
}

function isInside(directory: string, parent: string): boolean {
  return !path.relative(path.resolve(parent), path.resolve(directory)).startsWith("..");
}

async function withSettingHint<T>(setting: string, open: () => Promise<T>): Promise<T> {
  try {
    return await open();
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const hint = REMEDIES[code ?? ""];
    if (hint === undefined) throw error;
    throw new ReplicationError(
      "STORAGE_FAILED",
      message,
      { field: setting, hint },
      { cause: error },
    );
  }
}
