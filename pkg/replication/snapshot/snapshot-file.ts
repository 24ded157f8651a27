import { dirname } from "node:path";
import type { FileSystem } from "../../runtime/index.js";
import type { SnapshotReader } from "../ports/index.js";
import { encodeSnapshot, type SnapshotManifest } from "./container.js";

/** SQLite's file magic. Any other snapshot body is in its state machine's own format. */
const SQLITE = Buffer.from("SQLite format 3\0", "latin1");
/** Sync after this many bytes: one large fsync at the end would stall the WAL's fsyncs. */
const SYNC_BYTES = 16 * 1024 * 1024;
const READ_BYTES = 1024 * 1024;

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** Encodes a snapshot of any state machine as a file that `nornicctl snapshot` reads. */
export async function* toSnapshotFile(
  reader: SnapshotReader,
  origin: Omit<SnapshotManifest, "position" | "storage"> & {
    readonly storage?: string | undefined;
  },
): AsyncGenerator<Uint8Array> {
  const rest = reader.chunks()[Symbol.asyncIterator]();
  // The manifest precedes the body and names its format, by default from the first chunk.
  const first = await rest.next();
  const head = first.done === true ? new Uint8Array() : first.value.subarray(0, SQLITE.length);
  async function* body(): AsyncGenerator<Uint8Array> {
    for (let next = first; next.done !== true; next = await rest.next()) yield next.value;
  }
  const storage = origin.storage ?? (SQLITE.equals(head) ? "sqlite" : "own");
  try {
    yield* encodeSnapshot({ ...origin, position: reader.position, storage }, body());
  } finally {
    await rest.return?.();
  }
}

/** Atomically and durably replaces `path`. A crash may leave the incomplete file `path`.tmp. */
export async function writeChunks(
  fileSystem: FileSystem,
  path: string,
  chunks: Chunks,
): Promise<void> {
  const temporary = `${path}.tmp`;
  if (fileSystem.exists(temporary)) fileSystem.remove(temporary);
  const file = fileSystem.open(temporary, "create");
  try {
    let bytes = 0;
    let synced = 0;
    for await (const chunk of chunks) {
      file.write(chunk, bytes);
      bytes += chunk.length;
      if (bytes - synced < SYNC_BYTES) continue;
      await file.sync();
      synced = bytes;
    }
    await file.sync();
  } finally {
    file.close();
  }
  fileSystem.rename(temporary, path);
  await fileSystem.syncDirectory(dirname(path));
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
