import { type NodeId, parseNodeId } from "../base/index.ts";
import { sh } from "../base/shell.ts";
import { ReplicationError } from "../replication/errors.ts";
import { readFile, replaceFile } from "../runtime/files.ts";
import type { FileSystem, Random } from "../runtime/index.ts";
import { FILES } from "./layout.ts";

export const IDENTITY_FILE = FILES.identity;
const BYTES_MAX = 64 * 1024;
const FORMAT = 1;
/** The same fields. Releases 0.4.0 to 0.9.0 wrote it for an application's state. */
const FORMAT_WITH_VERSIONS = 2;

export interface StoredIdentity {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  /**
   * A random id generated when the data directory is created, so that peers can detect a node that
   * has lost its disk.
   */
  readonly diskId: string;
  /** The name of the kind of state. Absent if a restore or a release before 0.4.0 created the directory. */
  readonly state?: string | undefined;
  /** The files that an application's own kind has declared. */
  readonly stateFiles?: readonly string[] | undefined;
}

/**
 * Returns the permanent identity of a data directory. At first startup it is configured or
 * generated, and stored durably before the log is created; later it is only checked.
 * @throws ReplicationError `INVALID` if the directory belongs to another node or cluster (FC-050)
 */
export async function loadOrCreateIdentity(
  wanted: { readonly nodeId: string | null } & Pick<
    StoredIdentity,
    "clusterId" | "state" | "stateFiles"
  >,
  directory: string,
  { fileSystem, random }: { readonly fileSystem: FileSystem; readonly random: Random },
): Promise<StoredIdentity> {
  await fileSystem.makeDirectory(directory);
  const identity = resolveIdentity(wanted, directory, { fileSystem, random });
  const isStored = fileSystem.exists(`${directory}/${IDENTITY_FILE}`);
  const { stateFiles = identity.stateFiles } = wanted;
  if (isStored && String(stateFiles) === String(identity.stateFiles)) return identity;
  const updated = { ...identity, state: (isStored ? identity : wanted).state, stateFiles };
  await writeIdentity(fileSystem, directory, updated);
  return updated;
}

/** The stored identity, or a new one that is not stored yet. Throws as `loadOrCreateIdentity` does. */
export function resolveIdentity(
  wanted: { readonly nodeId: string | null; readonly clusterId: string },
  directory: string,
  { fileSystem, random }: { readonly fileSystem: FileSystem; readonly random: Random },
): StoredIdentity {
  const path = `${directory}/${IDENTITY_FILE}`;
  if (fileSystem.exists(path)) return confirm(wanted, readIdentity(fileSystem, path), path);
  return newIdentity(wanted, random);
}

/** Draws a disk id, and a node id unless one is given. */
export function newIdentity(
  wanted: { readonly nodeId: string | null; readonly clusterId: string },
  random: Random,
): StoredIdentity {
  const nodeId = parseNodeId(
    wanted.nodeId ?? `node-${Buffer.from(random.bytes(4)).toString("hex")}`,
  );
  if (nodeId === undefined) {
    throw new ReplicationError(
      "INVALID",
      `${JSON.stringify(wanted.nodeId)} is not a valid node id`,
      {
        field: "NORNICDB_CLUSTER_NODE_ID",
        hint: "use 1 to 128 letters, digits, dots, dashes or underscores",
      },
    );
  }
  return { nodeId, clusterId: wanted.clusterId, diskId: newDiskId(random) };
}

/** Durably replaces the disk id of a data directory, and returns the new one. */
export async function renewDiskId(
  identity: StoredIdentity,
  directory: string,
  { fileSystem, random }: { readonly fileSystem: FileSystem; readonly random: Random },
): Promise<string> {
  const diskId = newDiskId(random);
  await writeIdentity(fileSystem, directory, { ...identity, diskId });
  return diskId;
}

function newDiskId(random: Random): string {
  return Buffer.from(random.bytes(8)).toString("hex");
}

function confirm(
  wanted: { readonly nodeId: string | null; readonly clusterId: string },
  stored: StoredIdentity,
  path: string,
): StoredIdentity {
  if (wanted.nodeId !== null && wanted.nodeId !== stored.nodeId) {
    throw new ReplicationError(
      "INVALID",
      `${path} belongs to node ${stored.nodeId}, but the configuration says ${wanted.nodeId}; set ${sh`NORNICDB_CLUSTER_NODE_ID=${stored.nodeId}`}, or, to turn a standalone node into the first member of a raft cluster, set NORNICDB_CLUSTER_RAFT_BOOTSTRAP=once on every member and run here, with the new settings: nornicctl recover --yes`,
      {
        field: "NORNICDB_CLUSTER_NODE_ID",
        hint: "set it to the stored name, or use another data directory",
      },
    );
  }
  if (wanted.clusterId !== stored.clusterId) {
    throw new ReplicationError(
      "INVALID",
      `${path} belongs to cluster ${stored.clusterId}, but the configuration says ${wanted.clusterId}`,
      {
        field: "NORNICDB_CLUSTER_RAFT_CLUSTER_ID",
        hint: "set it to the stored name, or use another data directory",
      },
    );
  }
  return stored;
}

/** A name that cannot leave its directory. */
export const isPlainName = (name: unknown): name is string =>
  typeof name === "string" && /^\w[\w.-]{0,127}$/.test(name);

function readFields(fileSystem: FileSystem, path: string) {
  const stored = JSON.parse(readFile(fileSystem, path, BYTES_MAX).toString()) as Record<
    string,
    unknown
  >;
  return {
    stored,
    nodeId: typeof stored.node_id === "string" ? parseNodeId(stored.node_id) : undefined,
    state: isPlainName(stored.state) ? stored.state : undefined,
    stateFiles: Array.isArray(stored.state_files)
      ? stored.state_files.filter(isPlainName)
      : undefined,
  };
}

/** Reads the identity or the marker in its place. The result is empty if the file is unreadable. */
export function peekIdentity(
  fileSystem: FileSystem,
  directory: string,
): Partial<ReturnType<typeof readFields>> {
  try {
    return readFields(fileSystem, `${directory}/${IDENTITY_FILE}`);
  } catch {
    // Startup creates a missing identity, and reports a corrupt one.
    return {};
  }
}

/**
 * Replaces the identity with a marker that no release accepts, so that nothing opens a node whose
 * files are being moved. The marker keeps the kind, which a repeated attempt needs.
 */
export function writeMarker(
  fileSystem: FileSystem,
  directory: string,
  marker: { readonly format: string; readonly node_id: NodeId; readonly name?: string },
): Promise<void> {
  const { state, stateFiles } = peekIdentity(fileSystem, directory);
  return writeFields(fileSystem, directory, { ...marker, state, state_files: stateFiles });
}

export function readIdentity(fileSystem: FileSystem, path: string): StoredIdentity {
  // A missing or forbidden file is not corrupt, and keeps its system error.
  fileSystem.open(path, "read").close();
  try {
    const { stored, nodeId, ...kind } = readFields(fileSystem, path);
    const { format, cluster_id: clusterId, disk_id: diskId } = stored;
    const known = typeof clusterId === "string" && typeof diskId === "string" && diskId !== "";
    if ((format === FORMAT || format === FORMAT_WITH_VERSIONS) && nodeId !== undefined && known)
      return { nodeId, clusterId, diskId, ...kind };
    throw new Error(`format ${String(format)}`);
  } catch (cause) {
    throw new ReplicationError(
      "INVALID",
      `${path}, the node's identity file, is corrupt or from a newer version`,
      {
        hint: "if nornicctl import, rejoin, snapshot restore or region revert was interrupted, run it again; otherwise run nornicctl doctor",
      },
      { cause },
    );
  }
}

export function writeIdentity(
  fileSystem: FileSystem,
  directory: string,
  identity: StoredIdentity,
): Promise<void> {
  return writeFields(fileSystem, directory, {
    format: FORMAT,
    node_id: identity.nodeId,
    cluster_id: identity.clusterId,
    disk_id: identity.diskId,
    state: identity.state,
    state_files: identity.stateFiles,
  });
}

function writeFields(fileSystem: FileSystem, directory: string, fields: object): Promise<void> {
  return replaceFile(fileSystem, `${directory}/${IDENTITY_FILE}`, `${JSON.stringify(fields)}\n`);
}
