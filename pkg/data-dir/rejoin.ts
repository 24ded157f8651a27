/**
 * Rejoin: moves a node's data into `set-aside/rejoin-TIME`, which is then a complete data directory,
 * and leaves an empty node with the same id.
 *
 * While files are moved, node.json holds a marker that no release accepts as an identity, so nothing
 * opens half a node. The next start, or the command, resumes from the marker.
 */

import { basename, join } from "node:path";
import {
  listSetAside,
  REJOIN_REQUEST,
  SET_ASIDE_DIRECTORY,
  unusedName,
} from "../replication/set-aside/inventory.ts";
import { replaceFile } from "../runtime/files.ts";
import type { Clock, FileSystem, Logger, Random } from "../runtime/index.ts";
import {
  IDENTITY_FILE,
  peekIdentity,
  readIdentity,
  renewDiskId,
  writeIdentity,
  writeMarker,
} from "./identity.ts";
import { type DataDirectories, FILES } from "./layout.ts";
import { moveFiles, removeFile } from "./move-files.ts";
import { filesMovedBy, findFiles, ROOTS, recordedFiles } from "./node-files.ts";

/** The `format` of node.json during the move. */
const IN_PROGRESS = "a rejoin is in progress";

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

/** False if the state is in memory, or in files that only the application knows. */
export function holdsState(
  { dataDir, replicationDir }: DataDirectories,
  fileSystem: FileSystem,
): boolean {
  const files = recordedFiles(peekIdentity(fileSystem, replicationDir));
  const paths = files.map((file) => (typeof file === "string" ? file : file.directory));
  return findFiles(fileSystem, dataDir, paths).length > 0;
}

/** Makes the next start rejoin. Safe while the node runs. */
export function requestRejoin(
  { replicationDir }: ReplicationDirectory,
  fileSystem: FileSystem,
): Promise<void> {
  return replaceFile(fileSystem, join(replicationDir, REJOIN_REQUEST), []);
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
  return hadRequest || removeFile(fileSystem, join(replicationDir, FILES.rejoining));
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
  const { fileSystem } = system;
  const name = interruptedName(directories, fileSystem) ?? (await begin(directories, system));
  const kept = keptDirectories(dataDir, name);
  // A killed process may have left the marker unsynced.
  await fileSystem.syncDirectory(replicationDir);
  await removeFile(fileSystem, join(replicationDir, REJOIN_REQUEST));
  await replaceFile(fileSystem, join(replicationDir, FILES.rejoining), []);
  const identity = readIdentity(fileSystem, join(kept.replicationDir, IDENTITY_FILE));
  for (const root of ROOTS) {
    const files = filesMovedBy("rejoin", root, recordedFiles(identity));
    await moveFiles(fileSystem, files, directories[root], kept[root]);
  }
  // The new disk id tells the peers that this node has forgotten its votes and entries.
  await renewDiskId(identity, replicationDir, system);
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
  await writeMarker(fileSystem, directories.replicationDir, marker);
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
  const { stored } = peekIdentity(fileSystem, replicationDir);
  return stored?.format === IN_PROGRESS ? String(stored.name) : undefined;
}
