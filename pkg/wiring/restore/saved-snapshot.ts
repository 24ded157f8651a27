import { dirname } from "node:path";
import type { Config } from "../../config/index.ts";
import type { StoredKind } from "../../data-dir/stored-kinds.ts";
import type { ReplicatorClient } from "../../replication/index.ts";
import type { SnapshotReader, StateMachine } from "../../replication/ports/index.ts";
import { toSnapshotFile } from "../../replication/snapshot/snapshot-file.ts";
import { writeReserved } from "../../replication/snapshot/write-reserved.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { systemClock } from "../../runtime/node/time.ts";
import { runningHistoryAt } from "./snapshot-history.ts";

interface RunningNode {
  readonly config: Config;
  readonly replicator: ReplicatorClient;
  readonly kind: StoredKind;
}

/** Wraps a state machine's snapshot in the checksummed file format that `nornicctl snapshot` reads. */
function toSavedSnapshot(
  reader: SnapshotReader,
  { config, replicator, kind }: RunningNode,
): SnapshotReader {
  const { position, sizeBytes } = reader;
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield* toSnapshotFile(reader, {
      clusterId: config.cluster.clusterId,
      nodeId: replicator.nodeId(),
      createdAt: systemClock.wallMs(),
      storage: kind.snapshotFormat,
      history: await runningHistoryAt(replicator, config.cluster.dataDir, position),
    });
  }
  return { position, sizeBytes, chunks, close: () => reader.close() };
}

export async function writeSnapshot(
  reader: SnapshotReader,
  path: string,
  node: RunningNode,
): Promise<void> {
  const fileSystem = nodeFileSystem();
  const { cluster, diskReserveBytes } = node.config;
  const isShared = fileSystem.volumeOf?.(dirname(path)) === fileSystem.volumeOf?.(cluster.dataDir);
  return writeReserved(fileSystem, path, toSavedSnapshot(reader, node).chunks(), {
    task: "saving the snapshot",
    bytes: reader.sizeBytes,
    reserveBytes: isShared ? diskReserveBytes : 0,
  });
}

/** The dependencies of an admin service that reach the node's disk. */
export function nodeFilesOf(
  machine: StateMachine,
  node: RunningNode,
): { snapshot(): Promise<SnapshotReader> } {
  return { snapshot: async () => toSavedSnapshot(await machine.snapshot(), node) };
}
