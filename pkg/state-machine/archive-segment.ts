import { crc32 } from "node:zlib";

/** The first 64 bits of the SHA-256 of a request id. */
export type IdDigest = readonly [number, number];

/** Positions in a segment fit 16 bits. */
export const SEGMENT_IDS_MAX = 65_500;
const FIRST_CAPACITY = 64;
const DIGEST_BYTES = 8;

/** The offsets in a stored chunk, which is little-endian. Its digests follow the header. */
const CHUNK = { checksum: 0, from: 4, isDated: 6, index: 8, firstMs: 16, lastMs: 24, digests: 32 };

export function isValidChunk(chunk: Uint8Array): boolean {
  if (chunk.length <= CHUNK.digests) return false;
  return viewOf(chunk).getUint32(CHUNK.checksum, true) === crc32(chunk.subarray(CHUNK.from));
}

const viewOf = ({ buffer, byteOffset, length }: Uint8Array): DataView =>
  new DataView(buffer, byteOffset, length);

/** A set of digests that expire together, in the order of their insertion. Each takes 12 bytes. */
export class ArchiveSegment {
  readonly index: number;
  readonly firstMs: number;
  readonly isDated: boolean;
  count = 0;
  /** The latest timestamp of its entries. */
  lastMs = 0;
  /** How many of its digests are stored. */
  savedCount = 0;
  #digests: DataView = new DataView(new ArrayBuffer(FIRST_CAPACITY * DIGEST_BYTES));
  /** A hash table with linear probing, of positions plus 1. It is at most half full. */
  #slots = new Uint16Array(2 * FIRST_CAPACITY);

  /** `index` and `firstMs` are those of its first entry. */
  constructor(index: number, firstMs: number, isDated: boolean) {
    this.index = index;
    this.firstMs = firstMs;
    this.isDated = isDated;
  }

  has([high, low]: IdDigest): boolean {
    return this.#slots[this.#slotOf(high, low)] !== 0;
  }

  add([high, low]: IdDigest): void {
    if (2 * this.count === this.#slots.length) this.#grow();
    this.#digests.setUint32(this.count * DIGEST_BYTES, high, true);
    this.#digests.setUint32(this.count * DIGEST_BYTES + 4, low, true);
    this.#link(this.count);
    this.count += 1;
  }

  removeLast(): void {
    this.count -= 1;
    const slot = this.#slotAt(this.count);
    if (this.#slots[slot] === this.count + 1) this.#slots[slot] = 0;
  }

  #link(position: number): void {
    this.#slots[this.#slotAt(position)] ||= position + 1;
  }

  #slotAt(position: number): number {
    const at = position * DIGEST_BYTES;
    return this.#slotOf(this.#digests.getUint32(at, true), this.#digests.getUint32(at + 4, true));
  }

  /** @returns the slot of the digest, or the empty one in which it belongs */
  #slotOf(high: number, low: number): number {
    const digests = this.#digests;
    const mask = this.#slots.length - 1;
    for (let slot = low & mask; ; slot = (slot + 1) & mask) {
      const at = ((this.#slots[slot] as number) - 1) * DIGEST_BYTES;
      if (at < 0) return slot;
      if (digests.getUint32(at, true) === high && digests.getUint32(at + 4, true) === low)
        return slot;
    }
  }

  #grow(): void {
    const grown = new Uint8Array(2 * this.#digests.byteLength);
    grown.set(new Uint8Array(this.#digests.buffer));
    this.#digests = viewOf(grown);
    this.#slots = new Uint16Array(2 * this.#slots.length);
    for (let position = 0; position < this.count; position += 1) this.#link(position);
  }

  /** Encodes the digests at the positions from `from` up to, but not including, `to`. */
  toChunk(from: number, to: number): Buffer {
    const bytes = (to - from) * DIGEST_BYTES;
    const chunk = Buffer.alloc(CHUNK.digests + bytes);
    chunk.writeUInt16LE(from, CHUNK.from);
    chunk.writeUInt16LE(Number(this.isDated), CHUNK.isDated);
    for (const field of ["index", "firstMs", "lastMs"] as const)
      chunk.writeDoubleLE(this[field], CHUNK[field]);
    chunk.set(new Uint8Array(this.#digests.buffer, from * DIGEST_BYTES, bytes), CHUNK.digests);
    chunk.writeUInt32LE(crc32(chunk.subarray(CHUNK.from)), CHUNK.checksum);
    return chunk;
  }

  /** @returns undefined if a chunk is corrupt, or lacks its predecessor */
  static fromChunks(chunks: Iterable<Uint8Array>): ArchiveSegment[] | undefined {
    const segments: ArchiveSegment[] = [];
    for (const chunk of chunks) {
      if (!isValidChunk(chunk)) return undefined;
      const view = viewOf(chunk);
      const from = view.getUint16(CHUNK.from, true);
      const index = view.getFloat64(CHUNK.index, true);
      const isDated = view.getUint16(CHUNK.isDated, true) === 1;
      if (from === 0)
        segments.push(new ArchiveSegment(index, view.getFloat64(CHUNK.firstMs, true), isDated));
      const segment = segments.at(-1);
      if (segment?.index !== index || segment.count !== from) return undefined;
      for (let at = CHUNK.digests; at < chunk.length; at += DIGEST_BYTES)
        segment.add([view.getUint32(at, true), view.getUint32(at + 4, true)]);
      segment.lastMs = view.getFloat64(CHUNK.lastMs, true);
      segment.savedCount = segment.count;
    }
    return segments;
  }
}
