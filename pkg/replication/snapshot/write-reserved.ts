import { dirname } from "node:path";
import { type Chunks, replaceFile } from "../../runtime/files.ts";
import type { FileSystem } from "../../runtime/index.ts";
import { reserveSpace, type SpaceRequest } from "../ports/disk-space.ts";

/**
 * Like `replaceFile`, for a large file. It reserves the space first, and returns it on failure.
 * @throws StateMachineError `STORAGE_FULL` before anything is written
 */
export async function writeReserved(
  fileSystem: FileSystem,
  path: string,
  chunks: Chunks,
  request: Omit<SpaceRequest, "directory">,
): Promise<void> {
  const reservation = reserveSpace(fileSystem, { ...request, directory: dirname(path) });
  async function* counted(): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      reservation.use(chunk.length);
      yield chunk;
    }
  }
  try {
    await replaceFile(fileSystem, path, counted());
  } catch (error) {
    if (fileSystem.exists(`${path}.tmp`)) fileSystem.remove(`${path}.tmp`);
    throw error;
  } finally {
    reservation.release();
  }
}
