import type { Config } from "../../config/index.js";
import { SNAPSHOT_FORMATS, type StateKind } from "../../data-dir/identity.js";
import type { ReplicatorClient } from "../../replication/index.js";
import type { SnapshotReader } from "../../replication/ports/index.js";
import { toSnapshotFile, writeChunks } from "../../replication/snapshot/snapshot-file.js";
import { nodeFileSystem } from "../../runtime/node/file-system.js";
import { systemClock } from "../../runtime/node/time.js";
import { runningHistoryAt } from "./snapshot-history.js";

interface RunningNode {
  readonly config: Config;
  readonly replicator: ReplicatorClient;
  readonly kind: StateKind;
}

/** Wraps a state machine's snapshot in the checksummed file format that `nornicctl snapshot` reads. */
export function toSavedSnapshot(
  reader: SnapshotReader,
  { config, replicator, kind }: RunningNode,
): SnapshotReader {
  const { position, sizeBytes } = reader;
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield* toSnapshotFile(reader, {
      clusterId: config.cluster.clusterId,
      nodeId: replicator.nodeId(),
      createdAt: systemClock.wallMs(),
      storage: SNAPSHOT_FORMATS[kind],
      history: await runningHistoryAt(replicator, config.cluster.dataDir, position),
    });
  }
  return { position, sizeBytes, chunks, close: () => reader.close() };
}

export function writeSnapshot(
  reader: SnapshotReader,
  path: string,
  node: RunningNode,
): Promise<void> {
  return writeChunks(nodeFileSystem(), path, toSavedSnapshot(reader, node).chunks());
}
