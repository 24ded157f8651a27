import { createWriteStream, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { parseNodeId } from "../../../../pkg/base/index.ts";
import { sh } from "../../../../pkg/base/shell.ts";
import { isActiveActive, isOneRaftGroup } from "../../../../pkg/config/config.ts";
import { formatHostPort, type LoadedConfig } from "../../../../pkg/config/index.ts";
import type { DataDirectories } from "../../../../pkg/data-dir/layout.ts";
import { RestoreTarget } from "../../../../pkg/data-dir/restore-target.ts";
import { kindOfSnapshot, STORED_DEFINED } from "../../../../pkg/data-dir/stored-kinds.ts";
import {
  type RestoreSource,
  type StageOptions,
  stageNode,
} from "../../../../pkg/database/wiring/stage-node.ts";
import { StateMachineError } from "../../../../pkg/replication/ports/index.ts";
import { fileStamp } from "../../../../pkg/replication/set-aside/inventory.ts";
import {
  decodeSnapshot,
  type SnapshotManifest,
} from "../../../../pkg/replication/snapshot/container.ts";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.ts";
import { systemClock } from "../../../../pkg/runtime/node/time.ts";
import type { SqliteStorage } from "../../../../pkg/storage/index.ts";
import { isRegionFileError } from "../../../../pkg/storage/sqlite/schema.ts";
import { remoteMembers } from "../../../../pkg/wiring/modes/node-setup.ts";
import {
  type ApplicationSource,
  stageApplication,
} from "../../../../pkg/wiring/restore/stage-application.ts";
import type { NewCluster, StagedNode } from "../../../../pkg/wiring/restore/stage-replication.ts";
import { EXIT } from "../../../exit-codes.ts";
import { Failure, usageError } from "../../failure.ts";
import type { Io } from "../../io.ts";
import { type CommandResult, table } from "../../output.ts";
import { directoriesOf } from "../../settings.ts";
import { verifySnapshotFile } from "./info.ts";
import { readSnapshotInput } from "./input.ts";

export interface RestoreOptions {
  readonly source: RestoreSource | ApplicationSource;
  readonly loaded: LoadedConfig;
  /** Replace existing data, which is moved aside. */
  readonly force: boolean;
  /** Bootstrap a single-node cluster with this name. By default the source's cluster id is kept. */
  readonly newCluster?: string | undefined;
}

/** Restores a snapshot file, or standard input for `-`, into a stopped node. */
export async function snapshotRestore(
  { file, ...options }: Omit<RestoreOptions, "source"> & { readonly file: string },
  io: Io,
): Promise<CommandResult> {
  if (options.newCluster !== undefined) checkNewCluster(options.newCluster, options.loaded);
  if (file !== "-" && statSync(file).isFile())
    return restoreNode({ ...options, source: await snapshotSource(file, io) });
  // A pipe can be read only once, and the snapshot is verified before it is restored.
  const directory = mkdtempSync(join(tmpdir(), "nornic-restore-"));
  try {
    const copy = join(directory, "snapshot");
    await pipeline(readSnapshotInput(file, io), createWriteStream(copy, { mode: 0o600 }));
    return await restoreNode({ ...options, source: await snapshotSource(copy, io) });
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

export async function snapshotSource(file: string, io: Io): Promise<RestoreOptions["source"]> {
  const { manifest, bodyBytes: sizeBytes } = await verifySnapshotFile(file, io);
  if (manifest.storage !== "sqlite")
    return { ...applicationSource(manifest, () => readSnapshotInput(file, io)), sizeBytes };
  const { clusterId, position, history } = manifest;
  const load = async (storage: SqliteStorage) => {
    io.progress(`restoring ${file}`);
    const got = await storage.restore((await decodeSnapshot(readSnapshotInput(file, io))).chunks());
    if (got.index === position.index && got.term === position.term) return position;
    throw new StateMachineError(
      "SNAPSHOT_INVALID",
      `the snapshot's manifest has index ${position.index}, but its contents are at index ${got.index}`,
    );
  };
  return { clusterId, history, sizeBytes, load };
}

function applicationSource(
  manifest: SnapshotManifest,
  read: () => AsyncIterable<Uint8Array>,
): ApplicationSource {
  const { clusterId, position, history, storage } = manifest;
  const source = { clusterId, position, history };
  // The snapshot of `defineStateMachine` is itself a snapshot file.
  if (storage.startsWith("state-machine-"))
    return { ...source, application: STORED_DEFINED, snapshot: { position, chunks: read } };
  const kind = kindOfSnapshot(storage);
  if (kind === undefined) throw foreign(manifest);
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield* (await decodeSnapshot(read())).chunks();
  }
  return { ...source, application: kind, snapshot: { position, chunks } };
}

/**
 * Restores into the data directory of a stopped node. The existing contents stay untouched until
 * the new ones are durable and verified.
 */
export async function restoreNode(options: RestoreOptions): Promise<CommandResult> {
  const { loaded, newCluster, source } = options;
  if (newCluster !== undefined) checkNewCluster(newCluster, loaded);
  const application = "application" in source ? source.application : undefined;
  const target = new RestoreTarget(directoriesOf(loaded), nodeFileSystem(), application);
  const removeTraces = target.rememberAbsent();
  const lock = await target.lock();
  let done: Restored | undefined;
  try {
    done = await restoreLocked(options, target);
    return restored(options, done);
  } finally {
    lock.release();
    if (done === undefined) removeTraces();
  }
}

/** Like `restoreNode`, for a caller that already holds the lock of `target`. */
export async function restoreLocked(
  { source, loaded, force, newCluster }: RestoreOptions,
  target: RestoreTarget,
): Promise<Restored> {
  try {
    const present = target.contents();
    if (present.length > 0 && !force) throw notEmpty(directoriesOf(loaded), present);
    const wanted = loaded.config.nodeId ?? target.nodeId() ?? null;
    await target.clearStage();
    const joins = newCluster === undefined && joinsOthers(loaded);
    const bootstrap = newCluster === undefined ? undefined : newClusterOf(newCluster, loaded);
    const stageOptions = { stage: target.stage, wanted, joins, bootstrap };
    const built =
      "application" in source
        ? await stageApplication({ ...stageOptions, source })
        : await buildEither(loaded, { ...stageOptions, source }, target);
    const stamp = fileStamp(systemClock.wallMs());
    return { ...built, kept: await target.swap(built.nodeId, stamp) };
  } finally {
    await target.clearStage();
  }
}

function newClusterOf(name: string, { config }: LoadedConfig): NewCluster {
  const address = isOneRaftGroup(config) ? formatHostPort(config.cluster.advertise) : null;
  return { name, address };
}

function checkNewCluster(name: string, { config }: LoadedConfig): void {
  // Cluster names have the same syntax as node ids.
  if (parseNodeId(name) === undefined) {
    const cause = `${JSON.stringify(name)} is not a valid cluster name`;
    const next = "--new-cluster takes 1 to 128 letters, digits, dots, dashes or underscores";
    throw usageError(cause, next);
  }
  if (!isActiveActive(config)) return;
  const cause = "a region cannot be renamed: its replication state is stored under its name";
  const next =
    "restore without --new-cluster; to create a new region, then run nornicctl region adopt";
  throw usageError(cause, next);
}

function joinsOthers({ config }: LoadedConfig): boolean {
  const isRaft = config.mode === "raft" || config.mode === "multi_region";
  const { bootstrap, peers } = config.raft;
  // A bootstrap needs empty disks, so a restored node with peers can only join.
  const hasPeers =
    peers.some(({ id }) => id !== config.nodeId) || remoteMembers(config.region).length > 0;
  return isRaft && (!bootstrap || hasPeers);
}

/**
 * Builds the restored data directory in a staging location. A snapshot's
 * manifest does not record whether its storage format is single-region or multi-region, so the
 * configured mode's format is tried first, then the other format.
 */
async function buildEither(
  loaded: LoadedConfig,
  stageOptions: StageOptions,
  target: RestoreTarget,
): Promise<StagedNode> {
  const { model } = stageOptions.source;
  if (model !== undefined) return stageNode(stageOptions, model);
  const isRegion = isActiveActive(loaded.config);
  try {
    return await stageNode(stageOptions, isRegion ? "region" : "graph");
  } catch (error) {
    // Fall back to the multi-region format only after a format mismatch error, because opening a
    // single-region snapshot in that format would convert it.
    const retries = isRegion ? error instanceof StateMachineError : isRegionFileError(error);
    if (!retries) throw error;
    await target.clearStage();
    return stageNode(stageOptions, isRegion ? "graph" : "region").catch(() =>
      Promise.reject(error),
    );
  }
}

interface Restored extends StagedNode {
  /** The directories that received the old data. */
  readonly kept: readonly string[];
}

function restored(
  { source, loaded, newCluster }: RestoreOptions,
  { nodeId, position, kept }: Restored,
): CommandResult {
  const directories = directoriesOf(loaded);
  const clusterId = newCluster ?? source.clusterId;
  const rows = [
    ["restored", directories.dataDir],
    ["node", nodeId],
    ["cluster", clusterId],
    ["index", String(position.index)],
    ...Object.entries(source.details ?? {}),
    ...kept.map((path) => ["old data", path]),
  ];
  const other = clusterId !== loaded.config.cluster.clusterId;
  const next = [
    ...(other ? [`set ${sh`NORNICDB_CLUSTER_RAFT_CLUSTER_ID=${clusterId}`}`] : []),
    ...(isOneRaftGroup(loaded.config) && newCluster === undefined
      ? ["if no other member of the cluster is left, run nornicctl recover --yes"]
      : []),
    "application" in source
      ? "start the application, which loads the restored state"
      : "start the node",
    ...(isOneRaftGroup(loaded.config) && newCluster !== undefined
      ? [
          "start each other node empty (nornicctl rejoin --yes sets its data aside); unless it joins by itself, run nornicctl member add ID HOST:PORT",
        ]
      : []),
  ].join("; ");
  return {
    exit: EXIT.ok,
    json: { ...directories, nodeId, clusterId, position, kept, ...source.details },
    text: `${table(rows)}next: ${next}\n`,
  };
}

function foreign(manifest: SnapshotManifest): Failure {
  return new Failure(
    EXIT.failed,
    "SNAPSHOT_INVALID",
    `the snapshot has the unknown format ${JSON.stringify(manifest.storage)}`,
    "use the nornicctl version that saved it",
  );
}

function notEmpty(directories: DataDirectories, present: readonly string[]): Failure {
  return new Failure(
    EXIT.failed,
    "NOT_EMPTY",
    `${directories.dataDir} already contains data: ${present.join(", ")}`,
    "pass an empty directory with --data-dir, or add --force, which moves the old data aside",
  );
}
