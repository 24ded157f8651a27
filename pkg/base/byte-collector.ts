const LOOSE_PARTS_MAX = 64;
const BLOCK_BYTES_MIN = 16 * 1024;

/**
 * Collects the parts of a message, and merges small ones as they arrive. The sender chooses their
 * size, and a `Buffer` of one byte takes over 100 bytes of heap.
 */
export class ByteCollector {
  /** The number of bytes collected. */
  size = 0;
  #parts: Buffer[] = [];
  /** The number of leading parts that are not merged again, and their size. */
  #settledParts = 0;
  #settledBytes = 0;

  /** @param part - may be retained without copying */
  push(part: Buffer): void {
    const parts = this.#parts;
    parts.push(part);
    this.size += part.length;
    if (parts.length - this.#settledParts >= LOOSE_PARTS_MAX)
      parts.push(Buffer.concat(parts.splice(this.#settledParts)));
    if (this.size - this.#settledBytes < BLOCK_BYTES_MIN) return;
    this.#settledParts = parts.length;
    this.#settledBytes = this.size;
  }

  /** Removes and returns all bytes, preceded by `prefix`. */
  take(prefix?: Buffer): Buffer {
    const parts = prefix?.length ? [prefix, ...this.#parts] : this.#parts;
    this.clear();
    return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts);
  }

  clear(): void {
    this.#parts = [];
    this.size = 0;
    this.#settledParts = 0;
    this.#settledBytes = 0;
  }
}
