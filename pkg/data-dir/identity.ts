import { type NodeId, parseNodeId } from "../base/index.js";
import { ReplicationError } from "../replication/errors.js";
import type { FileSystem, Random } from "../runtime/index.js";

export const IDENTITY_FILE = "node.json";
const FORMAT = 1;
/** The same fields. Releases before 0.4.0 refuse it. */
const FORMAT_WITH_VERSIONS = 2;

/** The built-in graph, a `defineStateMachine`, or any other `StateMachine`. The names are stored. */
const STATE_KINDS = ["graph", "defined", "custom", "sqlite"] as const;
export type StateKind = (typeof STATE_KINDS)[number];

/** The kinds of state that only the application's code can restore. */
export type ApplicationKind = Exclude<StateKind, "graph">;

/** The `storage` of a snapshot file's manifest. That of a graph depends on its store. */
export const SNAPSHOT_FORMATS = {
  graph: undefined,
  defined: "own:defined",
  custom: "own",
  sqlite: "own:sqlite",
} as const satisfies Record<StateKind, string | undefined>;

export interface StoredIdentity {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  /**
   * A random id generated when the data directory is created, so that peers can detect a node that
   * has lost its disk.
   */
  readonly diskId: string;
  /** Absent if a restore or a release before 0.4.0 created the directory. */
  readonly state?: StateKind | undefined;
  /** Set once an application's state machine has reached format level 8. */
  readonly hasVersions?: true;
}

/**
 * Returns the permanent identity of a data directory. At first startup it is configured or
 * generated, and stored durably before the log is created; later it is only checked.
 * @throws ReplicationError `INVALID` if the directory belongs to another node or cluster (FC-050)
 */
export async function loadOrCreateIdentity(
  wanted: {
    readonly nodeId: string | null;
    readonly clusterId: string;
    readonly state?: StateKind;
  },
  directory: string,
  { fileSystem, random }: { readonly fileSystem: FileSystem; readonly random: Random },
): Promise<StoredIdentity> {
  await fileSystem.makeDirectory(directory);
  const identity = resolveIdentity(wanted, directory, { fileSystem, random });
  if (fileSystem.exists(`${directory}/${IDENTITY_FILE}`)) return identity;
  const created = { ...identity, state: wanted.state };
  await writeIdentity(fileSystem, directory, created);
  return created;
}

/** The stored identity, or a new one that is not stored yet. Throws as `loadOrCreateIdentity` does. */
export function resolveIdentity(
  wanted: { readonly nodeId: string | null; readonly clusterId: string },
  directory: string,
  { fileSystem, random }: { readonly fileSystem: FileSystem; readonly random: Random },
): StoredIdentity {
  const path = `${directory}/${IDENTITY_FILE}`;
  if (fileSystem.exists(path)) return confirm(wanted, readIdentity(fileSystem, path), path);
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

/**
 * Closes the directory to releases before 0.4.0. They ignore `level` entries in an application's
 * log, and would silently omit a migration or the command that such an entry carries.
 */
export async function refuseEarlierReleases(
  fileSystem: FileSystem,
  directory: string,
): Promise<void> {
  const identity = readIdentity(fileSystem, `${directory}/${IDENTITY_FILE}`);
  if (identity.hasVersions) return;
  await writeIdentity(fileSystem, directory, { ...identity, hasVersions: true });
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
      `${path} belongs to node ${stored.nodeId}, but the configuration says ${wanted.nodeId}`,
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

export function readIdentity(fileSystem: FileSystem, path: string): StoredIdentity {
  const file = fileSystem.open(path, "read");
  try {
    const bytes = new Uint8Array(Math.min(file.sizeBytes(), 64 * 1024));
    file.read(bytes, 0);
    const stored = JSON.parse(Buffer.from(bytes).toString("utf8")) as Record<string, unknown>;
    const nodeId = typeof stored.node_id === "string" ? parseNodeId(stored.node_id) : undefined;
    const { format, cluster_id: clusterId, disk_id: diskId } = stored;
    const known = typeof clusterId === "string" && typeof diskId === "string" && diskId !== "";
    const state = STATE_KINDS.find((kind) => kind === stored.state);
    const hasVersions = format === FORMAT_WITH_VERSIONS;
    if ((format === FORMAT || hasVersions) && nodeId !== undefined && known)
      return { nodeId, clusterId, diskId, state, ...(hasVersions && { hasVersions }) };
    throw new Error(`format ${String(stored.format)}`);
  } catch (cause) {
    throw new ReplicationError(
      "INVALID",
      `${path}, the node's identity file, is corrupt or from a newer version`,
      {
        hint: "if nornicctl import, rejoin, snapshot restore or region revert was interrupted, run it again; otherwise restore the file from a backup, or restore the node: nornicctl snapshot restore FILE --force",
      },
      { cause },
    );
  } finally {
    file.close();
  }
}

export async function writeIdentity(
  fileSystem: FileSystem,
  directory: string,
  identity: StoredIdentity,
): Promise<void> {
  const temporary = `${directory}/${IDENTITY_FILE}.tmp`;
  if (fileSystem.exists(temporary)) fileSystem.remove(temporary);
  const file = fileSystem.open(temporary, "create");
  const text = {
    format: identity.hasVersions ? FORMAT_WITH_VERSIONS : FORMAT,
    node_id: identity.nodeId,
    cluster_id: identity.clusterId,
    disk_id: identity.diskId,
    state: identity.state,
  };
  try {
    file.write(Buffer.from(`${JSON.stringify(text)}\n`), 0);
    await file.sync();
  } finally {
    file.close();
  }
  fileSystem.rename(temporary, `${directory}/${IDENTITY_FILE}`);
  await fileSystem.syncDirectory(directory);
}
