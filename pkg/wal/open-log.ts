import { join } from "node:path";
import { NO_POSITION } from "../base/index.ts";
import { LogError } from "../replication/ports/index.ts";
import { type ActiveSegment, createInitialSegment } from "./active-segment.ts";
import { toLogError } from "./errors.ts";
import { takeLock } from "./inspect.ts";
import { type Identity, NO_HARD_STATE } from "./log-scan.ts";
import { recoverLog } from "./recover.ts";
import { SegmentedLog, type SegmentedLogOptions } from "./segmented-log.ts";

/**
 * Opens or creates the log in `directory`, runs crash recovery, and makes the result durable.
 * @throws LogError `LOG_LOCKED` | `LOG_FOREIGN` | `LOG_DAMAGED`: nothing was changed; `LOG_FULL` |
 * `LOG_FAILED`: a write or sync failed during recovery
 */
export async function openSegmentedLog(options: SegmentedLogOptions): Promise<SegmentedLog> {
  const { directory, fileSystem, clusterId, logger } = options;
  const identity: Identity = { clusterId, group: options.group ?? 0 };
  await fileSystem.makeDirectory(directory);
  const lock = takeLock(options);
  try {
    const scan = await recoverLog(fileSystem, directory, identity, logger);
    for (const name of fileSystem.list(directory)) {
      if (name.endsWith(".log.tmp")) fileSystem.remove(join(directory, name));
    }
    const newest = scan.segments.at(-1);
    let active: ActiveSegment;
    if (newest === undefined) {
      const start = { identity, sequence: 1, base: NO_POSITION, previousBytes: 0, reset: false };
      active = await createInitialSegment(fileSystem, directory, {
        ...start,
        hardState: NO_HARD_STATE,
      });
    } else {
      const file = fileSystem.open(newest.path, "write");
      const { sequence, name, path, sizeBytes } = newest;
      active = { sequence, name, path, file, sizeBytes, durableBytes: sizeBytes };
    }
    return new SegmentedLog(options, identity, lock, {
      map: scan.map,
      hardState: scan.hardState,
      older: scan.segments.slice(0, -1),
      active,
      sealed: scan.sealed,
    });
  } catch (error) {
    lock.release();
    if (error instanceof LogError) throw error;
    throw toLogError("the log could not be opened", error);
  }
}
