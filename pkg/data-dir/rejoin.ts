/**
 * Rejoin: moves a node's data into `set-aside/rejoin-TIME`, which is then a complete data directory,
 * and leaves an empty node with the same id.
 *
 * While files are moved, node.json holds a marker that no release accepts as an identity, so nothing
 * opens half a node. The next start, or the command, resumes from the marker.
 */

import { basename, dirname, join, relative } from "node:path";
import { OUTCOMES_DIRECTORY } from "../replication/outcomes/outcome-files.js";
import {
  filesUnder,
  listSetAside,
  REJOIN_REQUEST,
  SET_ASIDE_DIRECTORY,
  unusedName,
} from "../replication/set-aside/inventory.js";
import { APPLY_DIRECTORY } from "../replication/skip/skip-list.js";
import { readChunks, writeChunks } from "../replication/snapshot/snapshot-file.js";
import type { Clock, FileSystem, Logger, Random } from "../runtime/index.js";
import { IDENTITY_FILE, readIdentity, writeIdentity } from "./identity.js";
import { type DataDirectories, PENDING_RESTORE } from "./layout.js";

/** In the replication directory: this empty node must not bootstrap a cluster or a pair. */
export const REJOINING = "rejoining";
/** The `format` of node.json during the move. */
const IN_PROGRESS = "a rejoin is in progress";

/** Only these are moved: the directories may also hold the operator's settings and certificates. */
const STATE_FILES = ["graph.db", "graph.db-wal", "graph.db-shm", "snapshots", "sqlite"];
const APPLY_RECORDS = [OUTCOMES_DIRECTORY, APPLY_DIRECTORY];
const REPLICATION_FILES = [
  "wal",
  "history.json",
  "members.json",
  "modified-at",
  "backup-complete.json",
  "restored-from.json",
  ...Object.values(PENDING_RESTORE),
  "incoming",
  "installing.json",
  "salvage",
  ...APPLY_RECORDS,
];

interface RejoinSystem {
  readonly fileSystem: FileSystem;
  readonly clock: Clock;
  readonly random: Random;
}

type ReplicationDirectory = Pick<DataDirectories, "replicationDir">;

/** `requested`: nothing is moved yet. `interrupted`: a crash has left some files moved. */
export function pendingRejoin(
  directories: ReplicationDirectory,
  fileSystem: FileSystem,
): "requested" | "interrupted" | undefined {
  if (interruptedName(directories, fileSystem) !== undefined) return "interrupted";
  return fileSystem.exists(join(directories.replicationDir, REJOIN_REQUEST))
    ? "requested"
    : undefined;
}

/** Whether the data directory holds the built-in store or the snapshots of `defineStateMachine`. */
export function holdsState(dataDir: string, fileSystem: FileSystem): boolean {
  return STATE_FILES.some((name) => fileSystem.exists(join(dataDir, name)));
}

/** Makes the next start rejoin. Safe while the node runs. */
export function requestRejoin(
  { replicationDir }: ReplicationDirectory,
  fileSystem: FileSystem,
): Promise<void> {
  return writeChunks(fileSystem, join(replicationDir, REJOIN_REQUEST), []);
}

/**
 * Withdraws a request. Without one, allows an emptied node to bootstrap again.
 * @returns false if there was nothing to cancel
 */
export async function cancelRejoin(
  { replicationDir }: ReplicationDirectory,
  fileSystem: FileSystem,
): Promise<boolean> {
  const hadRequest = await removeFile(fileSystem, join(replicationDir, REJOIN_REQUEST));
  return hadRequest || removeFile(fileSystem, join(replicationDir, REJOINING));
}

/** Call when a restore replaces the data that a rejoin applied to. */
export async function clearRejoin(
  { replicationDir }: ReplicationDirectory,
  fileSystem: FileSystem,
): Promise<void> {
  for (const name of [REJOIN_REQUEST, REJOINING])
    await removeFile(fileSystem, join(replicationDir, name));
  for (const name of APPLY_RECORDS)
    for (const path of filesUnder(fileSystem, join(replicationDir, name)))
      await removeFile(fileSystem, path);
}

/** Call at startup, with the directory locked and before any file is opened. */
export async function rejoinIfPending(
  directories: DataDirectories,
  system: RejoinSystem,
  logger: Logger,
): Promise<void> {
  if (pendingRejoin(directories, system.fileSystem) === undefined) return;
  const kept = await rejoin(directories, system);
  const text = "This node's data is set aside, as nornicctl rejoin requested";
  logger.log("warn", "data_set_aside", text, { item: basename(kept) });
}

/**
 * WI-20: sets the data of a stopped node aside. The caller holds the directory lock.
 * @returns the directory that holds the old data
 */
export async function rejoin(directories: DataDirectories, system: RejoinSystem): Promise<string> {
  const { dataDir, replicationDir } = directories;
  const { fileSystem, random } = system;
  const name = interruptedName(directories, fileSystem) ?? (await begin(directories, system));
  const kept = keptDirectories(dataDir, name);
  // A killed process may have left the marker unsynced.
  await fileSystem.syncDirectory(replicationDir);
  await removeFile(fileSystem, join(replicationDir, REJOIN_REQUEST));
  await writeChunks(fileSystem, join(replicationDir, REJOINING), []);
  await moveFiles(fileSystem, STATE_FILES, dataDir, kept.dataDir);
  await moveFiles(fileSystem, REPLICATION_FILES, replicationDir, kept.replicationDir);
  // The new disk id tells the peers that this node has forgotten its votes and entries.
  const diskId = Buffer.from(random.bytes(8)).toString("hex");
  const identity = readIdentity(fileSystem, join(kept.replicationDir, IDENTITY_FILE));
  await writeIdentity(fileSystem, replicationDir, { ...identity, diskId });
  return kept.dataDir;
}

async function begin(
  directories: DataDirectories,
  { fileSystem, clock }: RejoinSystem,
): Promise<string> {
  const path = join(directories.replicationDir, IDENTITY_FILE);
  const identity = readIdentity(fileSystem, path);
  const name = unusedName(listSetAside(fileSystem, directories), "rejoin", clock.wallMs());
  const { replicationDir } = keptDirectories(directories.dataDir, name);
  await fileSystem.makeDirectory(replicationDir);
  await writeIdentity(fileSystem, replicationDir, identity);
  const marker = { format: IN_PROGRESS, node_id: identity.nodeId, name };
  await writeChunks(fileSystem, path, [Buffer.from(`${JSON.stringify(marker)}\n`)]);
  return name;
}

function keptDirectories(dataDir: string, name: string): DataDirectories {
  const kept = join(dataDir, SET_ASIDE_DIRECTORY, name);
  return { dataDir: kept, replicationDir: join(kept, "replication") };
}

function interruptedName(
  { replicationDir }: ReplicationDirectory,
  fileSystem: FileSystem,
): string | undefined {
  try {
    const chunks = [...readChunks(fileSystem, join(replicationDir, IDENTITY_FILE))];
    const { format, name } = JSON.parse(Buffer.concat(chunks).toString("utf8"));
    return format === IN_PROGRESS ? String(name) : undefined;
  } catch {
    // Startup creates a missing identity, and reports a corrupt one.
    return undefined;
  }
}

async function moveFiles(
  fileSystem: FileSystem,
  names: readonly string[],
  from: string,
  to: string,
): Promise<void> {
  for (const source of names.flatMap((name) => filesUnder(fileSystem, join(from, name)))) {
    if (basename(source).startsWith("LOCK")) continue;
    const target = join(to, relative(from, source));
    await fileSystem.makeDirectory(dirname(target));
    try {
      fileSystem.rename(source, target);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EXDEV") throw error;
      await writeChunks(fileSystem, target, readChunks(fileSystem, source));
      fileSystem.remove(source);
    }
  }
  // Derived from the moved files, so that the moves of an interrupted run are synced too.
  const moved = names.flatMap((name) => filesUnder(fileSystem, join(to, name)));
  for (const directory of new Set(moved.map((path) => relative(to, dirname(path))))) {
    await fileSystem.syncDirectory(join(to, directory));
    await fileSystem.syncDirectory(join(from, directory));
  }
}

export async function removeFile(fileSystem: FileSystem, path: string): Promise<boolean> {
  if (!fileSystem.exists(path)) return false;
  fileSystem.remove(path);
  await fileSystem.syncDirectory(dirname(path));
  return true;
}
