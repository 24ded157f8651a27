/** Whole-file operations on top of the `FileSystem` port. */

import { dirname } from "node:path";
import type { File, FileSystem } from "./file-system.ts";

/** Sync after this many bytes: one large fsync at the end would stall the WAL's fsyncs. */
const SYNC_BYTES = 16 * 1024 * 1024;
const READ_BYTES = 1024 * 1024;

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** Atomically and durably replaces `path`. A crash may leave the incomplete file `path`.tmp. */
export async function replaceFile(
  fileSystem: FileSystem,
  path: string,
  content: string | Uint8Array | Chunks,
): Promise<void> {
  const temporary = `${path}.tmp`;
  if (fileSystem.exists(temporary)) fileSystem.remove(temporary);
  await writeAndClose(fileSystem.open(temporary, "create"), content);
  fileSystem.rename(temporary, path);
  await fileSystem.syncDirectory(dirname(path));
}

/** Durably fills an empty file, and closes it even if that fails. */
export async function writeAndClose(
  file: File,
  content: string | Uint8Array | Chunks,
): Promise<void> {
  try {
    if (typeof content === "string") file.write(Buffer.from(content), 0);
    else if (ArrayBuffer.isView(content)) file.write(content, 0);
    else await writeChunks(file, content);
    await file.sync();
  } finally {
    file.close();
  }
}

async function writeChunks(file: File, chunks: Chunks): Promise<void> {
  let bytes = 0;
  let synced = 0;
  for await (const chunk of chunks) {
    file.write(chunk, bytes);
    bytes += chunk.length;
    if (bytes - synced < SYNC_BYTES) continue;
    await file.sync();
    synced = bytes;
  }
}

/** Reads a file into memory, or its first `bytesMax` bytes if it is longer. */
export function readFile(fileSystem: FileSystem, path: string, bytesMax = Infinity): Buffer {
  const file = fileSystem.open(path, "read");
  try {
    const bytes = Buffer.alloc(Math.min(file.sizeBytes(), bytesMax));
    return bytes.subarray(0, file.read(bytes, 0));
  } finally {
    file.close();
  }
}

export function* readChunks(fileSystem: FileSystem, path: string): Generator<Uint8Array> {
  const file = fileSystem.open(path, "read");
  try {
    const sizeBytes = file.sizeBytes();
    for (let offset = 0; offset < sizeBytes; offset += READ_BYTES) {
      const chunk = new Uint8Array(Math.min(READ_BYTES, sizeBytes - offset));
      yield chunk.subarray(0, file.read(chunk, offset));
    }
  } finally {
    file.close();
  }
}
