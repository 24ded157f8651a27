import {
  NO_POSITION,
  type NodeId,
  parseNodeId,
  termOfNewHistory,
  toLogIndex,
} from "../../../../pkg/base/index.js";
import { formatHostPort, type LoadedConfig } from "../../../../pkg/config/index.js";
import { StateMachineError } from "../../../../pkg/replication/ports/index.js";
import { forceSingleVoter } from "../../../../pkg/replication/raft/index.js";
import {
  decodeSnapshot,
  type SnapshotManifest,
} from "../../../../pkg/replication/snapshot/index.js";
import { type FileSystem, noMetrics, silentLogger } from "../../../../pkg/runtime/index.js";
import { nodeFileSystem, systemClock, systemRandom } from "../../../../pkg/runtime/node/index.js";
import {
  isRegionFileError,
  openRegionStorage,
  openSqliteStorage,
  renameCluster,
  type SqliteStorage,
} from "../../../../pkg/storage/index.js";
import { openSegmentedLog } from "../../../../pkg/wal/index.js";
import {
  type DataDirectories,
  databaseFile,
  loadOrCreateIdentity,
  walDirectory,
} from "../../../../pkg/wiring/index.js";
import { EXIT } from "../../../exit-codes.js";
import { Failure } from "../../failure.js";
import type { Io } from "../../io.js";
import { type CommandResult, table } from "../../output.js";
import { directoriesOf } from "../../settings.js";
import { readSnapshotFile, verifySnapshotFile } from "./info.js";
import { RestoreTarget } from "./restore-target.js";

export interface RestoreOptions {
  readonly file: string;
  readonly loaded: LoadedConfig;
  /** Replace existing data, which is moved aside. */
  readonly force: boolean;
  /**
   * Bootstrap a single-node cluster with this name. By default the snapshot's cluster id is kept.
   */
  readonly newCluster?: string | undefined;
}

/**
 * Restores a snapshot into the data directory of a stopped node. The existing contents stay
 * untouched until the new ones are durable and verified.
 */
export async function snapshotRestore(options: RestoreOptions, io: Io): Promise<CommandResult> {
  const { file, loaded, newCluster } = options;
  if (newCluster !== undefined) checkNewCluster(newCluster, loaded);
  const directories = directoriesOf(loaded);
  const { manifest } = await verifySnapshotFile(file, io);
  if (manifest.storage !== "sqlite") throw foreign(manifest);
  const target = new RestoreTarget(directories, nodeFileSystem());
  const lock = await target.lock();
  try {
    const { nodeId, kept } = await restoreLocked(options, target, io);
    return restored({ directories, manifest, nodeId, kept, loaded, newCluster });
  } finally {
    lock.release();
  }
}

/** Like `snapshotRestore`, for a caller that already holds the lock of `target`. */
export async function restoreLocked(
  { file, loaded, force, newCluster }: RestoreOptions,
  target: RestoreTarget,
  io: Io,
): Promise<Pick<Restored, "nodeId" | "kept">> {
  try {
    const present = target.contents();
    if (present.length > 0 && !force) throw notEmpty(directoriesOf(loaded), present);
    const wanted = loaded.config.nodeId ?? target.nodeId() ?? null;
    await target.clearStage();
    io.progress(`restoring ${file}`);
    const joins = newCluster === undefined && joinsOthers(loaded);
    const bootstrap = newCluster === undefined ? undefined : newClusterOf(newCluster, loaded);
    const stageOptions = { file, stage: target.stage, wanted, joins, bootstrap };
    const nodeId = await buildEither(loaded, stageOptions, target, nodeFileSystem());
    const stamp = new Date(systemClock.wallMs()).toISOString().replace(/[-:]/g, "");
    return { nodeId, kept: await target.swap(nodeId, stamp) };
  } finally {
    await target.clearStage();
  }
}

/** The bootstrap parameters of `--new-cluster`. */
interface NewCluster {
  readonly name: string;
  /** The advertised address of the new cluster's only voter; null unless the mode is `raft`. */
  readonly address: string | null;
}

function newClusterOf(name: string, { config }: LoadedConfig): NewCluster {
  const address = config.mode === "raft" ? formatHostPort(config.cluster.advertise) : null;
  return { name, address };
}

function checkNewCluster(name: string, { config }: LoadedConfig): void {
  // Cluster names have the same syntax as node ids.
  if (parseNodeId(name) === undefined) {
    const cause = `${JSON.stringify(name)} is not a valid cluster name`;
    const next = "--new-cluster takes 1 to 128 letters, digits, dots, dashes or underscores";
    throw new Failure(EXIT.usage, "USAGE", cause, next);
  }
  if (config.mode !== "multi_region") return;
  const cause = "a region cannot be renamed: its replication state is stored under its name";
  const next =
    "restore without --new-cluster; to create a new region, then run nornicctl region adopt";
  throw new Failure(EXIT.usage, "USAGE", cause, next);
}

type OpenStorage = (path: string, clusterId: string) => Promise<SqliteStorage>;

const openGraph: OpenStorage = (path, clusterId) =>
  openSqliteStorage({ path, threads: "single", clusterId });
const openRegion: OpenStorage = (path, clusterId) =>
  openRegionStorage({ path, threads: "single", clusterId });

interface StageOptions {
  readonly file: string;
  readonly stage: DataDirectories;
  readonly wanted: string | null;
  /**
   * True if the restored node will join a running cluster, in which case the snapshot only shortens
   * its catch-up.
   */
  readonly joins: boolean;
  readonly bootstrap: NewCluster | undefined;
}

function joinsOthers({ config }: LoadedConfig): boolean {
  const isRaft = config.mode === "raft" || config.mode === "multi_region";
  return isRaft && !config.raft.bootstrap;
}

/**
 * Builds the restored data directory in a staging location and returns its node id. A snapshot's
 * manifest does not record whether its storage format is single-region or multi-region, so the
 * configured mode's format is tried first, then the other format.
 */
async function buildEither(
  loaded: LoadedConfig,
  stageOptions: StageOptions,
  target: RestoreTarget,
  fileSystem: FileSystem,
): Promise<NodeId> {
  const isRegion = loaded.config.mode === "multi_region";
  const [likely, other] = isRegion ? [openRegion, openGraph] : [openGraph, openRegion];
  try {
    return await build(stageOptions, likely, fileSystem);
  } catch (error) {
    // Fall back to the multi-region format only after a format mismatch error, because opening a
    // single-region snapshot in that format would convert it.
    const retries = isRegion ? error instanceof StateMachineError : isRegionFileError(error);
    if (!retries) throw error;
    await target.clearStage();
    return build(stageOptions, other, fileSystem).catch(() => Promise.reject(error));
  }
}

/** @returns the node id of the restored node */
async function build(
  { file, stage, wanted, joins, bootstrap }: StageOptions,
  open: OpenStorage,
  fileSystem: FileSystem,
): Promise<NodeId> {
  await fileSystem.makeDirectory(stage.dataDir);
  await fileSystem.makeDirectory(stage.replicationDir);
  const { manifest, chunks } = await decodeSnapshot(readSnapshotFile(file));
  const { position } = manifest;
  const clusterId = bootstrap?.name ?? manifest.clusterId;
  const storage = await open(databaseFile(stage), manifest.clusterId);
  try {
    const got = await storage.restore(chunks());
    if (got.index !== position.index || got.term !== position.term) {
      throw new StateMachineError(
        "SNAPSHOT_INVALID",
        `the snapshot's manifest has index ${position.index}, but its contents are at index ${got.index}`,
      );
    }
    await storage.flush();
  } finally {
    await storage.close();
  }
  if (clusterId !== manifest.clusterId) await renameCluster(databaseFile(stage), clusterId);
  await fileSystem.syncDirectory(stage.dataDir);
  const ports = { fileSystem, random: systemRandom };
  const identity = await loadOrCreateIdentity(
    { nodeId: wanted, clusterId },
    stage.replicationDir,
    ports,
  );
  const log = await openSegmentedLog({
    directory: walDirectory(stage),
    fileSystem,
    clock: systemClock,
    logger: silentLogger,
    metrics: noMetrics,
    clusterId,
  });
  try {
    const term = joins ? position.term : termOfNewHistory(position.term, systemClock.wallMs());
    log.saveHardState({ term, votedFor: null, commit: toLogIndex(0), epoch: 0 });
    await log.sync();
    if (position.index > NO_POSITION.index) await log.reset(position);
    if (bootstrap?.address != null) {
      const self = { id: identity.nodeId, address: bootstrap.address, disk: identity.diskId };
      await forceSingleVoter(log, self, systemClock.wallMs());
    }
  } finally {
    await log.close();
  }
  return identity.nodeId;
}

interface Restored {
  readonly directories: DataDirectories;
  readonly manifest: SnapshotManifest;
  readonly nodeId: NodeId;
  readonly kept: readonly string[];
  readonly loaded: LoadedConfig;
  readonly newCluster: string | undefined;
}

function restored(done: Restored): CommandResult {
  const { directories, manifest, nodeId, kept, loaded, newCluster } = done;
  const { position } = manifest;
  const clusterId = newCluster ?? manifest.clusterId;
  const rows = [
    ["restored", directories.dataDir],
    ["node", nodeId],
    ["cluster", clusterId],
    ["index", String(position.index)],
    ...kept.map((path) => ["old data", path]),
  ];
  const other = clusterId !== loaded.config.cluster.clusterId;
  const next = [
    ...(other ? [`set NORNICDB_CLUSTER_RAFT_CLUSTER_ID=${clusterId}`] : []),
    ...(loaded.config.mode === "raft" && newCluster === undefined
      ? ["if no other member of the cluster is left, run nornicctl recover --yes"]
      : []),
    "start the node",
    ...(loaded.config.mode === "raft" && newCluster !== undefined
      ? ["start each other node on an empty directory and run nornicctl member add ID HOST:PORT"]
      : []),
  ].join("; ");
  return {
    exit: EXIT.ok,
    json: { ...directories, nodeId, clusterId, position, kept },
    text: `${table(rows)}next: ${next}\n`,
  };
}

function foreign(manifest: SnapshotManifest): Failure {
  return new Failure(
    EXIT.failed,
    "SNAPSHOT_INVALID",
    `the snapshot has the format ${JSON.stringify(manifest.storage)}; only sqlite can be restored`,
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
