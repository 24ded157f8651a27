import type { Position } from "../../base/index.ts";
import { databaseFile } from "../../data-dir/layout.ts";
import type { History } from "../../replication/history/index.ts";
import { requireSpace } from "../../replication/ports/disk-space.ts";
import type { SqliteStorage } from "../../storage/index.ts";
import { openRegionStorage } from "../../storage/open-region-storage.ts";
import { openSqliteStorage } from "../../storage/open-sqlite-storage.ts";
import { renameCluster } from "../../storage/sqlite/rename-cluster.ts";
import { nodeSystem } from "../../wiring/node-system.ts";
import {
  type ReplicationOptions,
  type StagedNode,
  type StageSystem,
  stageReplication,
} from "../../wiring/restore/stage-replication.ts";

type Model = "graph" | "region";
type OpenStorage = (path: string, clusterId: string) => Promise<SqliteStorage>;

export const OPEN_STORAGE: Readonly<Record<Model, OpenStorage>> = {
  graph: (path, clusterId) => openSqliteStorage({ path, threads: "single", clusterId }),
  region: (path, clusterId) => openRegionStorage({ path, clusterId, isOffline: true }),
};

/** The data that a restore puts into a node: a snapshot file, or a point of a continuous backup. */
export interface RestoreSource {
  readonly clusterId: string;
  /** Undefined for the snapshot file of an earlier release. */
  readonly history: History | undefined;
  /** The size of the snapshot, for which the disk must have space. */
  readonly sizeBytes?: number | undefined;
  /** The kind of store, if it is known in advance. */
  readonly model?: Model | undefined;
  /** Additional fields for the command's result. */
  readonly details?: Readonly<Record<string, string>> | undefined;
  /** Fills an empty store. Without a `model` it may be called a second time, for the other kind. */
  load(storage: SqliteStorage): Promise<Position>;
}

export interface StageOptions extends ReplicationOptions {
  readonly source: RestoreSource;
}

/** Builds the directories of a restored node in a staging location. */
export async function stageNode(
  options: StageOptions,
  model: Model,
  system: StageSystem = nodeSystem(),
): Promise<StagedNode> {
  const { source, stage, bootstrap } = options;
  const { fileSystem } = system;
  await fileSystem.makeDirectory(stage.dataDir);
  requireSpace(fileSystem, {
    task: "the restore",
    directory: stage.dataDir,
    bytes: source.sizeBytes ?? 0,
  });
  const clusterId = bootstrap?.name ?? source.clusterId;
  const storage = await OPEN_STORAGE[model](databaseFile(stage), source.clusterId);
  let position: Position;
  try {
    position = await source.load(storage);
    await storage.flush();
  } finally {
    await storage.close();
  }
  if (clusterId !== source.clusterId) await renameCluster(databaseFile(stage), clusterId);
  await fileSystem.syncDirectory(stage.dataDir);
  return stageReplication(options, position, system);
}
