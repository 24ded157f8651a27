import type { SnapshotReader } from "../ports/index.ts";
import { encodeSnapshot, type SnapshotManifest } from "./container.ts";

/** SQLite's file magic. Any other snapshot body is in its state machine's own format. */
const SQLITE = Buffer.from("SQLite format 3\0", "latin1");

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
