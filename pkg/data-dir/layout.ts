import path from "node:path";
import { ReplicationError } from "../replication/errors.ts";
import type { FileLock, FileSystem, Logger } from "../runtime/index.ts";
import { lockObstacle } from "../runtime/node/volume.ts";
import { STORED_DEFINED, STORED_GRAPH, STORED_SQLITE } from "./stored-kinds.ts";

/** A node's two directories, which may be on different disks. */
export interface DataDirectories {
  /** `NORNICDB_DATA_DIR`. */
  readonly dataDir: string;
  /** `NORNICDB_CLUSTER_DATA_DIR`. */
  readonly replicationDir: string;
}

export function directoriesIn(config: {
  readonly dataDir: string;
  readonly cluster: { readonly dataDir: string };
}): DataDirectories {
  return { dataDir: config.dataDir, replicationDir: config.cluster.dataDir };
}

/** Names that several modules use. `node-files.ts` gives their directory and their treatment. */
export const FILES = {
  doctorSnapshot: "doctor.snapshot",
  identity: "node.json",
  lock: "LOCK",
  /** The files through which other processes of the machine use a running node. */
  local: "local",
  wal: "wal",
  /** The record of an application's files on this member, and those that were set aside. */
  replicatedFiles: "replicated-files",
  /** This empty node must not bootstrap a cluster or a pair. */
  rejoining: "rejoining",
  /**
   * The last log index at which the store was modified without a log entry. The backup needs a
   * snapshot from after that index.
   */
  modifiedAt: "modified-at",
  /**
   * The source of a restore. A renamed cluster, or one from a snapshot of an earlier release, has a
   * new origin, and only this file connects it with its backup.
   */
  restoredFrom: "restored-from.json",
  /** Distinguishes an interrupted restore at start, which is repeated, from an operator's. */
  restoringAtStart: "restoring-at-start",
  /** The backup of this empty node may hold a database: the node may restore it, but not bootstrap. */
  restoreDeferred: "restore-deferred",
  /** The volume on which the backup directory was last seen. */
  backupVolume: "backup-volume.json",
  startFailure: "start-failure.json",
  healthRequest: "health-request.tmp",
  healthResponse: "health-response.tmp",
  /** The records of a witness. */
  leases: "leases",
  restoreStage: "restoring.tmp",
  revertStage: "reverting.tmp",
} as const;

/** The default data directory of an application without a named database. */
export const FILES_DATA_DIR = ".nornic";

export const databaseFile = ({ dataDir }: Pick<DataDirectories, "dataDir">): string =>
  path.join(dataDir, STORED_GRAPH.storeFile);

/** The replica of `openSqlite`. */
export const sqliteFile = ({ dataDir }: Pick<DataDirectories, "dataDir">): string =>
  path.join(dataDir, STORED_SQLITE.storeFile);

/** The socket of the node behind an application's file. */
export const localSocket = ({ dataDir }: Pick<DataDirectories, "dataDir">): string =>
  path.join(dataDir, FILES.local, "node.sock");

/** Where an instance of `run` asks to release its held output. */
export const outputSocket = ({ dataDir }: Pick<DataDirectories, "dataDir">): string =>
  path.join(dataDir, FILES.local, "output.sock");

/** The named pipes through which that node's clients send statements. */
export const pipeDirectory = ({ dataDir }: Pick<DataDirectories, "dataDir">): string =>
  path.join(dataDir, FILES.local, "pipes");

export const replicatedFilesDirectory = ({ dataDir }: Pick<DataDirectories, "dataDir">): string =>
  path.join(dataDir, FILES.replicatedFiles);

export const setAsideFilesDirectory = (directories: Pick<DataDirectories, "dataDir">): string =>
  path.join(replicatedFilesDirectory(directories), "set-aside");

export const walDirectory = ({ replicationDir }: Pick<DataDirectories, "replicationDir">): string =>
  path.join(replicationDir, FILES.wal);

/** The snapshots of `defineStateMachine`. */
export const snapshotDirectory = ({ dataDir }: Pick<DataDirectories, "dataDir">): string =>
  path.join(dataDir, STORED_DEFINED.files[0].directory);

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
    return fileSystem.lock(path.join(dataDir, FILES.lock));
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
