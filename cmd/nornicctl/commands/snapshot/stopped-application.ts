import { createReadStream } from "node:fs";
import { join } from "node:path";
import { commandOf } from "../../../../pkg/backup/entry-codec.js";
import { IDENTITY_FILE, readIdentity } from "../../../../pkg/data-dir/identity.js";
import { type DataDirectories, walDirectory } from "../../../../pkg/data-dir/layout.js";
import { RestoreTarget } from "../../../../pkg/data-dir/restore-target.js";
import { decodeSnapshot, encodeSnapshot } from "../../../../pkg/replication/snapshot/container.js";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.js";
import { SNAPSHOT_NAME } from "../../../../pkg/state-machine/snapshot-store.js";
import { readLog } from "../../../../pkg/wal/index.js";
import { storedHistoryAt } from "../../../../pkg/wiring/restore/snapshot-history.js";
import { STATE_NAMES } from "../../../../pkg/wiring/state-kind.js";
import { EXIT } from "../../../exit-codes.js";
import { Failure } from "../../failure.js";

const ONLINE =
  "start the application with NORNICDB_ADMIN_ADDR and save without --offline, or call replicator.saveSnapshot(FILE)";

/**
 * Passes the newest snapshot of a stopped `defineStateMachine` node to `use`.
 * @returns undefined if the directories belong to no application
 * @throws Failure if only the application's code can produce the current state
 */
export async function withApplicationSnapshot<T>(
  directories: DataDirectories,
  use: (chunks: AsyncIterable<Uint8Array>) => Promise<T>,
): Promise<T | undefined> {
  const { dataDir, replicationDir } = directories;
  const fileSystem = nodeFileSystem();
  const identityFile = join(replicationDir, IDENTITY_FILE);
  if (!fileSystem.exists(identityFile)) return undefined;
  const directory = join(dataDir, "snapshots");
  const hasSnapshots = fileSystem.exists(directory);
  const {
    nodeId,
    clusterId,
    state = hasSnapshots ? "defined" : "graph",
  } = readIdentity(fileSystem, identityFile);
  if (state === "graph") return undefined;
  const lock = await new RestoreTarget(directories, fileSystem).lock();
  try {
    const name =
      state === "defined" && hasSnapshots
        ? fileSystem.list(directory).findLast((one) => SNAPSHOT_NAME.test(one))
        : undefined;
    if (name === undefined)
      throw new Failure(
        EXIT.failed,
        "NO_DATA",
        `${dataDir} holds ${STATE_NAMES[state]} and no snapshot file`,
        ONLINE,
      );
    const stream = createReadStream(join(directory, name));
    try {
      const { manifest, chunks } = await decodeSnapshot(stream);
      const { position } = manifest;
      if (hasCommandsAfter(directories, position.index)) {
        const cause = `the log has commands after the newest snapshot, ${stream.path}`;
        throw new Failure(EXIT.failed, "NO_DATA", cause, ONLINE);
      }
      const history = storedHistoryAt(replicationDir, position);
      return await use(encodeSnapshot({ ...manifest, nodeId, clusterId, history }, chunks()));
    } finally {
      stream.destroy();
    }
  } finally {
    lock.release();
  }
}

function hasCommandsAfter(directories: DataDirectories, index: number): boolean {
  try {
    const log = readLog({ directory: walDirectory(directories), fileSystem: nodeFileSystem() });
    for (const batch of log.batchesAfter(index))
      if (batch.some((entry) => entry.index > index && commandOf(entry))) return true;
  } catch {
    // A snapshot is also the way out of a corrupt log.
  }
  return false;
}
