import type { FileSystem, Logger } from "../runtime/index.ts";
import { HEADER_BYTES } from "./format.ts";
import { LOG_LIMITS } from "./limits.ts";
import {
  assertNotCorrupt,
  type Identity,
  type LogScan,
  listSegments,
  type Problem,
  type Segment,
  scanLog,
} from "./log-scan.ts";

/**
 * Crash recovery: removes superseded segments, truncates a torn tail, and syncs the rest. It is
 * idempotent, so a crash during recovery is safe.
 * @throws LogError `LOG_DAMAGED` | `LOG_FOREIGN`: nothing was changed
 */
export async function recoverLog(
  fileSystem: FileSystem,
  directory: string,
  identity: Identity,
  logger: Logger,
): Promise<LogScan> {
  const scan = scanLog(fileSystem, listSegments(fileSystem, directory), identity);
  const { problem } = scan;
  assertNotCorrupt(scan);
  for (const segment of scan.superseded) {
    fileSystem.remove(segment.path);
    await fileSystem.syncDirectory(directory);
  }
  if (problem !== undefined) await truncateTornTail(fileSystem, directory, scan, problem, logger);
  // If a record in the last segment proves that an fsync of that segment completed, all earlier
  // segments are durable too. Otherwise the previous segment may also be unsynced, so the tails of
  // the last two segments are rewritten.
  const unproven = scan.segments.at(-1)?.provenBytes === 0 ? 2 : 1;
  for (const segment of scan.segments.slice(-unproven)) await rewriteTail(fileSystem, segment);
  await fileSystem.syncDirectory(directory);
  return scan;
}

async function truncateTornTail(
  fileSystem: FileSystem,
  directory: string,
  scan: LogScan,
  problem: Problem,
  logger: Logger,
): Promise<void> {
  const bad = scan.segments[problem.at] as Segment;
  const removeFrom = problem.offset <= HEADER_BYTES ? problem.at : problem.at + 1;
  const removed = scan.segments.splice(removeFrom);
  const cutBytes =
    removed.reduce((sum, segment) => sum + segment.sizeBytes, 0) +
    (removeFrom > problem.at ? bad.sizeBytes - problem.offset : 0);
  logger.log(
    "warn",
    "wal_tail_cut",
    "Truncated a torn tail: the last writes to the log never became durable",
    {
      segment: bad.name,
      offset: problem.offset,
      cutBytes,
      lastIndex: scan.map.lastIndex,
      reason: problem.reason,
    },
  );
  for (const segment of removed.reverse()) {
    fileSystem.remove(segment.path);
    await fileSystem.syncDirectory(directory);
  }
  if (removeFrom === problem.at) return;
  await truncateFile(fileSystem, bad.path, problem.offset);
  bad.sizeBytes = problem.offset;
}

export async function truncateFile(
  fileSystem: FileSystem,
  path: string,
  to: number,
): Promise<void> {
  const file = fileSystem.open(path, "write");
  try {
    file.truncate(to);
    await file.sync();
  } finally {
    file.close();
  }
}

/**
 * Rewrites in place and syncs the bytes that are not known to be durable. After a failed fsync the
 * page cache may hold clean pages that never reached the disk (FC-035).
 */
async function rewriteTail(fileSystem: FileSystem, segment: Segment): Promise<void> {
  const file = fileSystem.open(segment.path, "write");
  try {
    const buffer = new Uint8Array(Math.min(LOG_LIMITS.scanBytes, segment.sizeBytes));
    for (let at = segment.provenBytes; at < segment.sizeBytes;) {
      const count = file.read(
        buffer.subarray(0, Math.min(buffer.length, segment.sizeBytes - at)),
        at,
      );
      if (count === 0) break;
      file.write(buffer.subarray(0, count), at);
      at += count;
    }
    await file.sync();
  } finally {
    file.close();
  }
}
