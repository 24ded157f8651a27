import { messageOf } from "../base/message-of.ts";
import { openDirectories } from "../data-dir/layout.ts";
import { delay, type FileLock, type Logger } from "../runtime/index.ts";
import { hasCode, systemError } from "../runtime/node/system-error.ts";
import type { NodeSystem } from "./node-system.ts";

const RETRY_MS = 50;

/**
 * Opens and locks a node's directories. A process manager may start the node before it has stopped
 * the previous process, so a held lock is awaited for `timeoutMs`.
 * @throws Error with code `ELOCKED` if the lock is still held then
 */
export async function lockDirectories(
  directories: Parameters<typeof openDirectories>[0],
  { fileSystem, clock, timers }: Pick<NodeSystem, "fileSystem" | "clock" | "timers">,
  logger: Logger,
  timeoutMs = 0,
): Promise<FileLock> {
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await openDirectories(directories, fileSystem, logger);
    } catch (error) {
      if (!hasCode(error, "ELOCKED")) throw error;
      const reason = messageOf(error);
      if (clock.monotonicMs() >= deadlineMs)
        throw systemError(
          "ELOCKED",
          `${reason}, or raise NORNICDB_LOCK_TIMEOUT to wait for it. If that is another member, give each one its own NORNICDB_DATA_DIR, on a local disk`,
        );
      if (isFirst) logger.log("info", "lock_waiting", "Waiting for the data directory", { reason });
    }
    await delay(timers, RETRY_MS);
  }
}
