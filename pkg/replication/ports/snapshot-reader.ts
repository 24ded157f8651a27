import type { Position } from "../../base/index.ts";

/** A consistent snapshot at `position` as a byte stream. The caller must close it. */
export interface SnapshotReader {
  readonly position: Position;
  readonly sizeBytes: number;
  /** Streams the snapshot's bytes. The stream can be read only once. */
  chunks(): AsyncIterable<Uint8Array>;
  close(): Promise<void>;
}
