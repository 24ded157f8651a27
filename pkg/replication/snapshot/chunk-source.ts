import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import type { SnapshotReader } from "../ports/index.ts";

/** One chunk of a snapshot, with its checksums. */
export interface SourceChunk {
  readonly bytes: Uint8Array;
  readonly crc: number;
  /** Running CRC32 of the snapshot up to the end of this chunk. */
  readonly runningCrc: number;
}

/** Splits a snapshot stream into fixed-size chunks and computes their checksums. */
export class ChunkSource {
  readonly #pieces: AsyncIterator<Uint8Array>;
  readonly #sizeBytes: number;
  readonly #chunkBytes: number;
  readonly #hash = createHash("sha256");
  #rest: Uint8Array = new Uint8Array(0);
  #given = 0;
  #sum = 0;

  constructor(reader: SnapshotReader, chunkBytes: number) {
    this.#pieces = reader.chunks()[Symbol.asyncIterator]();
    this.#sizeBytes = reader.sizeBytes;
    this.#chunkBytes = chunkBytes;
  }

  /** Hexadecimal SHA-256 of all chunks returned so far. */
  sha256(): string {
    return this.#hash.copy().digest("hex");
  }

  /**
   * Reads the next chunk. Calls must not overlap.
   * @throws Error if the reader fails, or yields more or fewer bytes than its declared size
   */
  async next(): Promise<SourceChunk> {
    const bytes = await this.#take(Math.min(this.#chunkBytes, this.#sizeBytes - this.#given));
    this.#given += bytes.length;
    if (this.#given === this.#sizeBytes && !(await this.#ended())) {
      throw new Error("the snapshot is longer than its declared size");
    }
    this.#hash.update(bytes);
    this.#sum = crc32(bytes, this.#sum);
    return { bytes, crc: crc32(bytes), runningCrc: this.#sum };
  }

  /** Stops the stream, even if it is only partly read. */
  async close(): Promise<void> {
    await this.#pieces.return?.();
  }

  async #take(length: number): Promise<Uint8Array> {
    const parts = this.#rest.length > 0 ? [this.#rest] : [];
    let have = this.#rest.length;
    while (have < length) {
      const next = await this.#pieces.next();
      if (next.done) throw new Error("the snapshot is shorter than its declared size");
      parts.push(next.value);
      have += next.value.length;
    }
    const all = parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts, have);
    this.#rest = all.subarray(length);
    return all.subarray(0, length);
  }

  async #ended(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#pieces.next();
      if (next.done) return true;
      this.#rest = next.value;
    }
    return false;
  }
}
