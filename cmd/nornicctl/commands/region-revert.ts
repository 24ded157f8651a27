import { existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { LoadedConfig } from "../../../pkg/config/index.ts";
import {
  type DataDirectories,
  databaseFile,
  FILES,
  walDirectory,
} from "../../../pkg/data-dir/layout.ts";
import { RestoreTarget } from "../../../pkg/data-dir/restore-target.ts";
import { hasRegionHistory } from "../../../pkg/database/wiring/check-store-mode.ts";
import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.ts";
import { readRecoveryInfo } from "../../../pkg/replication/raft/force-recovery.ts";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.ts";
import { inspectStore, type StoreInfo } from "../../../pkg/storage/inspect-store.ts";
import {
  copyRegionAsGraph,
  dropRegionTables,
} from "../../../pkg/storage/migrations/revert-region.ts";
import { type LogView, readLog } from "../../../pkg/wal/index.ts";
import { EXIT } from "../../exit-codes.ts";
import { Failure } from "../failure.ts";
import type { Io } from "../io.ts";
import { type CommandResult, table } from "../output.ts";
import { directoriesOf } from "../settings.ts";
import { restoreLocked, snapshotSource } from "./snapshot/restore.ts";
import { saveState } from "./snapshot/save.ts";
import { requireGraph } from "./stopped-state.ts";

/** Holds the copy of the store while it is converted. */
const workDirectory = ({ dataDir }: DataDirectories) => join(dataDir, FILES.revertStage);
const snapshotFile = (directories: DataDirectories) =>
  join(workDirectory(directories), "graph.snapshot");

/**
 * Converts the store of a stopped node from the multi-region format back to the single-region
 * (graph) format.
 *
 * If the node never bootstrapped a region, one SQLite transaction converts the store and the log is
 * unchanged. Otherwise `force` is required: a converted copy is saved as a snapshot and restored,
 * which discards the region's log and membership. If the command is killed, running it again starts
 * over or resumes the restore.
 */
export async function regionRevert(
  loaded: LoadedConfig,
  force: boolean,
  io: Io,
): Promise<CommandResult> {
  const directories = directoriesOf(loaded);
  const path = databaseFile(directories);
  const fileSystem = nodeFileSystem();
  const target = new RestoreTarget(directories, fileSystem);
  if (!existsSync(snapshotFile(directories))) requireGraph(directories);
  const lock = await target.lock();
  try {
    if (target.isInterrupted()) {
      if (existsSync(snapshotFile(directories))) return await install(loaded, target, io);
      const next = "run the same nornicctl snapshot restore again, with --force";
      throw new Failure(
        EXIT.failed,
        "CONFLICT",
        "the data directory has an interrupted restore",
        next,
      );
    }
    rmSync(workDirectory(directories), { recursive: true, force: true });
    const store = inspectStore(path);
    if (store?.model !== "region") {
      const text = `${path} is not in the format of a region; nothing was changed\n`;
      return { exit: EXIT.ok, json: { ...directories, reverted: false, kept: [] }, text };
    }
    const log = readLog({ directory: walDirectory(directories), fileSystem });
    if (!hasRegionHistory(store, log)) {
      await dropRegionTables(path);
      return reverted(directories, [], "start the node in its previous mode");
    }
    await saveAsGraph({ loaded, target, store, log, force }, io);
    return await install(loaded, target, io);
  } finally {
    lock.release();
  }
}

interface Conversion {
  readonly loaded: LoadedConfig;
  readonly target: RestoreTarget;
  readonly store: StoreInfo;
  readonly log: LogView;
  readonly force: boolean;
}

/**
 * Converts a copy of the region's store to the single-region format and saves it as a snapshot.
 * Fails if other regions or members exist, even with `--force`. Those checks run first, so that the
 * operator is asked for `--force` only when it would help.
 */
async function saveAsGraph(
  { loaded, target, store, log, force }: Conversion,
  io: Io,
): Promise<void> {
  const directories = directoriesOf(loaded);
  const work = workDirectory(directories);
  if (store.position.index < log.base.index) throw behindLog(store, log);
  mkdirSync(work, { mode: 0o700 });
  try {
    const unapplied = log.batchesAfter(store.position.index);
    const graph = await copyRegionAsGraph(
      databaseFile(directories),
      join(work, "graph.db"),
      unapplied,
    );
    try {
      assertOnlyMember(directories, log, target.nodeId());
      if (!force) throw needsForce(directories);
      const origin = {
        clusterId: store.clusterId ?? loaded.config.cluster.clusterId,
        nodeId: target.nodeId() ?? "unknown",
        replicationDir: directories.replicationDir,
        kind: GRAPH_KIND,
      };
      await saveState(graph, origin, snapshotFile(directories), io);
    } finally {
      await graph.close();
    }
    await nodeFileSystem().syncDirectory(directories.dataDir);
  } catch (error) {
    rmSync(work, { recursive: true, force: true });
    throw error;
  }
}

async function install(
  loaded: LoadedConfig,
  target: RestoreTarget,
  io: Io,
): Promise<CommandResult> {
  const directories = directoriesOf(loaded);
  // Restore as standalone: mode multi_region would convert the data back to multi-region format.
  const standalone = { ...loaded, config: { ...loaded.config, mode: "standalone" as const } };
  const source = await snapshotSource(snapshotFile(directories), io);
  const { kept } = await restoreLocked({ source, loaded: standalone, force: true }, target);
  rmSync(workDirectory(directories), { recursive: true });
  return reverted(
    directories,
    kept,
    "start the node as standalone, or as the first node of a new cluster or pair",
  );
}

/** With other members, this log may lack committed entries or hold uncommitted ones. */
function assertOnlyMember(
  directories: DataDirectories,
  log: LogView,
  nodeId: string | undefined,
): void {
  const { members } = readRecoveryInfo({
    log,
    directory: directories.replicationDir,
    fileSystem: nodeFileSystem(),
  });
  const { voters = [], outgoing = [], learners = [] } = members?.membership ?? {};
  const others = new Set(
    [...voters, ...outgoing, ...learners].map(({ id }) => id).filter((id) => id !== nodeId),
  );
  if (others.size === 0) return;
  throw new Failure(
    EXIT.failed,
    "CONFLICT",
    `the node is a member of a region together with ${[...others].join(", ")}; nothing was changed`,
    "run nornicctl snapshot save on the running leader, restore the snapshot into an empty directory, and revert that",
  );
}

function needsForce({ dataDir }: DataDirectories): Failure {
  return new Failure(
    EXIT.failed,
    "CONFLICT",
    `${dataDir} has run in mode multi_region, as the only region; nothing was changed`,
    "add --force to convert it with all its writes; it then stops being a region",
  );
}

function behindLog({ position }: StoreInfo, { base }: LogView): Failure {
  return new Failure(
    EXIT.failed,
    "CONFLICT",
    `the store ends at entry ${position.index} and the log starts after entry ${base.index}; nothing was changed`,
    "start the node in mode multi_region, let it catch up, stop it, and run the command again",
  );
}

function reverted(
  directories: DataDirectories,
  kept: readonly string[],
  next: string,
): CommandResult {
  const rows = [["reverted", directories.dataDir], ...kept.map((path) => ["old data", path])];
  return {
    exit: EXIT.ok,
    json: { ...directories, reverted: true, kept },
    text: `${table(rows)}next: ${next}\n`,
  };
}
