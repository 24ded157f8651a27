import type { FileSystem, Timers } from "../../runtime/index.ts";

const STEP_BYTES = 8 * 1024 * 1024;

/**
 * Deletes a file, if it exists, by truncating a few MiB per event loop turn. Unlinking a large file
 * at once blocks the loop for about 0.5 ms per MiB.
 */
export async function removeIncrementally(
  fileSystem: FileSystem,
  path: string,
  timers: Timers,
): Promise<void> {
  if (!fileSystem.exists(path)) return;
  const file = fileSystem.open(path, "write");
  try {
    for (let size = file.sizeBytes(); size > STEP_BYTES; size -= STEP_BYTES) {
      file.truncate(size - STEP_BYTES);
      await new Promise<void>((resolve) => void timers.soon(resolve));
    }
  } finally {
    file.close();
  }
  if (fileSystem.exists(path)) fileSystem.remove(path);
}
