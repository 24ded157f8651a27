import { createHash, type Hash } from "node:crypto";
import { crc32 } from "node:zlib";
import { invariant, type JsonValue, type NodeId, parseNodeId } from "../../base/index.ts";
import type { File, FileSystem } from "../../runtime/index.ts";
import { StateMachineError } from "../ports/index.ts";
import { CONFIG_BYTES_MAX } from "./core/limits.ts";
import { chunkCount, chunkLength, type SnapshotOffer } from "./core/messages.ts";
import { SegmentedFile } from "./segmented-file.ts";
import { offerFromJson, offerToJson } from "./wire.ts";

/*
 * header   "NORNSTAG", u32 version, u32 JSON bytes, JSON {from, offer}, u32 CRC32 of all before
 * chunk    u32 CRC32, payload; its offset and length follow from the offer
 * trailer  u32 CRC32, SHA-256 of all payloads; written only after the SHA-256 matched
 * The header's CRC32 seeds those of the chunks and the trailer, so stale bytes of an earlier
 * transfer, which a power loss may expose, fail the check. All numbers are big-endian.
 */
const MAGIC = Buffer.from("NORNSTAG", "latin1");
const VERSION = 1;
const HEADER_BYTES = MAGIC.length + 8;
const CRC_BYTES = 4;
const HASH_BYTES = 32;
/**
 * Approximate size of the buffers in which the staged snapshot is read back. Each is sent as one
 * message to the storage writer thread.
 */
const PIECE_BYTES = 1024 * 1024;
const HEADER_JSON_BYTES_MAX = CONFIG_BYTES_MAX + 4096;

const SEGMENT_BYTES_MIN = 4 * 1024 * 1024;
const SEGMENTS_MAX = 256;

function segmentBytes({ sizeBytes }: SnapshotOffer): number {
  return Math.max(SEGMENT_BYTES_MIN, Math.ceil(sizeBytes / SEGMENTS_MAX));
}

/** The disk space that staging a snapshot and installing it with `read(true)` need together. */
export function installBytes(offer: SnapshotOffer): number {
  return offer.sizeBytes + Math.min(offer.sizeBytes, segmentBytes(offer));
}

interface Header {
  readonly from: NodeId;
  readonly offer: SnapshotOffer;
  /** The header's CRC32, which seeds the CRC32 of each chunk and of the trailer. */
  readonly crc: number;
  readonly bytes: number;
}

/**
 * The staging file of an incoming snapshot. Writes go to the page cache; `sync` makes them and the
 * directory entry durable. Checksums are verified again on read.
 */
export class StagedFile {
  readonly #file: SegmentedFile;
  readonly #header: Header;
  #chunks = 0;
  #sum = 0;
  #hash: Hash = createHash("sha256");
  #isComplete = false;

  private constructor(fileSystem: FileSystem, file: File, header: Header) {
    // Earlier releases wrote one file of any size.
    const size = segmentBytes(header.offer);
    this.#file = new SegmentedFile(
      fileSystem,
      file,
      file.sizeBytes() > size ? Number.MAX_SAFE_INTEGER : size,
    );
    this.#header = header;
  }

  /** Creates an empty staging file, replacing any file at `path`. */
  static create(
    fileSystem: FileSystem,
    path: string,
    info: { readonly from: NodeId; readonly offer: SnapshotOffer },
  ): StagedFile {
    if (fileSystem.exists(path)) fileSystem.remove(path);
    const bytes = encodeHeader(info);
    const file = fileSystem.open(path, "create");
    const crc = crc32(bytes.subarray(0, -CRC_BYTES));
    const staged = new StagedFile(fileSystem, file, { ...info, crc, bytes: bytes.length });
    try {
      file.write(bytes, 0);
    } catch (error) {
      file.close();
      throw error;
    }
    return staged;
  }

  /**
   * Recovers a staging file left by a previous process, up to its first missing or corrupt chunk.
   * `isComplete` is set if the trailer's checksum matches. `pause` is awaited between chunks.
   * @returns undefined if there is no file, or its header is invalid
   */
  static async open(
    fileSystem: FileSystem,
    path: string,
    pause: () => Promise<void>,
  ): Promise<StagedFile | undefined> {
    if (!fileSystem.exists(path)) return undefined;
    const file = fileSystem.open(path, "write");
    let staged: StagedFile | undefined;
    try {
      const header = readHeader(file);
      if (header === undefined) {
        file.close();
        return undefined;
      }
      staged = new StagedFile(fileSystem, file, header);
      await staged.#scan(pause);
      return staged;
    } catch (error) {
      (staged ?? file).close();
      throw error;
    }
  }

  get offer(): SnapshotOffer {
    return this.#header.offer;
  }

  get from(): NodeId {
    return this.#header.from;
  }

  /** The number of chunks written so far. */
  get chunks(): number {
    return this.#chunks;
  }

  /** Running CRC32 of the chunks written so far. */
  get sum(): number {
    return this.#sum;
  }

  /** True once the content has matched the sender's SHA-256 and the trailer is written. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** Appends the next chunk. */
  write(bytes: Uint8Array): void {
    invariant(
      bytes.length === chunkLength(this.offer, this.#chunks),
      "a chunk has the expected length",
    );
    this.#file.write(this.#withCrc(bytes), this.#offsetOf(this.#chunks));
    this.#track(bytes);
  }

  /** Makes all earlier writes durable. */
  sync(): Promise<void> {
    return this.#file.sync();
  }

  /**
   * Compares the content with `sha256`, and writes the trailer if it matches.
   * @returns false on a mismatch, leaving the file unchanged
   */
  seal(sha256: string): boolean {
    invariant(this.#chunks === chunkCount(this.offer), "all chunks are written");
    const digest = this.#hash.copy().digest();
    if (digest.toString("hex") !== sha256) return false;
    this.#file.write(this.#withCrc(digest), this.#offsetOf(this.#chunks));
    this.#isComplete = true;
    return true;
  }

  /**
   * Streams the snapshot. The SHA-256 is verified after the last byte.
   * @param consumes - frees what has been read; a restart then finds no staged snapshot
   * @throws StateMachineError `SNAPSHOT_INVALID` if the file is corrupt
   */
  async *read(consumes = false): AsyncGenerator<Uint8Array> {
    invariant(this.#isComplete, "only a verified snapshot is read");
    const hash = createHash("sha256");
    const pieceChunks = Math.max(1, Math.floor(PIECE_BYTES / this.offer.chunkBytes));
    for (let index = 0; index < this.#chunks; index += pieceChunks) {
      const piece = this.#piece(index, Math.min(index + pieceChunks, this.#chunks));
      hash.update(piece);
      if (consumes)
        this.#file.freeBefore(this.#offsetOf(Math.min(index + pieceChunks, this.#chunks)));
      yield piece;
    }
    const trailer = this.#readRecord(this.#offsetOf(this.#chunks), HASH_BYTES);
    if (trailer === undefined || !trailer.equals(hash.digest())) throw corruptError();
  }

  /** Closes the staging file without deleting it. Idempotent. */
  close(): void {
    this.#file.close();
  }

  async #scan(pause: () => Promise<void>): Promise<void> {
    const count = chunkCount(this.offer);
    while (this.#chunks < count) {
      const bytes = this.#readRecord(
        this.#offsetOf(this.#chunks),
        chunkLength(this.offer, this.#chunks),
      );
      if (bytes === undefined) return;
      this.#track(bytes);
      await pause();
    }
    const trailer = this.#readRecord(this.#offsetOf(count), HASH_BYTES);
    this.#isComplete = trailer?.equals(this.#hash.copy().digest()) ?? false;
  }

  #track(bytes: Uint8Array): void {
    this.#chunks += 1;
    this.#sum = crc32(bytes, this.#sum);
    this.#hash.update(bytes);
  }

  #offsetOf(index: number): number {
    const payloadBytes = Math.min(index * this.offer.chunkBytes, this.offer.sizeBytes);
    return this.#header.bytes + index * CRC_BYTES + payloadBytes;
  }

  #withCrc(bytes: Uint8Array): Buffer {
    const record = Buffer.allocUnsafe(CRC_BYTES + bytes.length);
    record.writeUInt32BE(crc32(bytes, this.#header.crc), 0);
    record.set(bytes, CRC_BYTES);
    return record;
  }

  /** The concatenated payloads of chunks `from` to `to`, exclusive. */
  #piece(from: number, to: number): Buffer {
    const parts: Buffer[] = [];
    for (let index = from; index < to; index += 1) {
      const bytes = this.#readRecord(this.#offsetOf(index), chunkLength(this.offer, index));
      if (bytes === undefined) throw corruptError();
      parts.push(bytes);
    }
    return Buffer.concat(parts);
  }

  /** @returns undefined if the record is truncated or fails its CRC32 */
  #readRecord(offset: number, length: number): Buffer | undefined {
    const record = Buffer.allocUnsafe(CRC_BYTES + length);
    if (!this.#file.read(record, offset)) return undefined;
    const bytes = record.subarray(CRC_BYTES);
    return record.readUInt32BE(0) === crc32(bytes, this.#header.crc) ? bytes : undefined;
  }
}

function corruptError(): StateMachineError {
  return new StateMachineError("SNAPSHOT_INVALID", "the staged snapshot is corrupt");
}

function encodeHeader(info: { readonly from: NodeId; readonly offer: SnapshotOffer }): Buffer {
  const json = Buffer.from(JSON.stringify({ from: info.from, offer: offerToJson(info.offer) }));
  invariant(json.length <= HEADER_JSON_BYTES_MAX, "an offer fits the header");
  const header = Buffer.alloc(HEADER_BYTES + json.length + CRC_BYTES);
  MAGIC.copy(header);
  header.writeUInt32BE(VERSION, MAGIC.length);
  header.writeUInt32BE(json.length, MAGIC.length + 4);
  json.copy(header, HEADER_BYTES);
  const end = HEADER_BYTES + json.length;
  header.writeUInt32BE(crc32(header.subarray(0, end)), end);
  return header;
}

function readHeader(file: File): Header | undefined {
  const start = Buffer.alloc(HEADER_BYTES);
  if (file.read(start, 0) < HEADER_BYTES) return undefined;
  const jsonBytes = start.readUInt32BE(MAGIC.length + 4);
  const known = start.subarray(0, MAGIC.length).equals(MAGIC);
  if (!known || start.readUInt32BE(MAGIC.length) !== VERSION || jsonBytes > HEADER_JSON_BYTES_MAX) {
    return undefined;
  }
  const rest = Buffer.alloc(jsonBytes + CRC_BYTES);
  if (file.read(rest, HEADER_BYTES) < rest.length) return undefined;
  const crc = crc32(rest.subarray(0, jsonBytes), crc32(start));
  if (rest.readUInt32BE(jsonBytes) !== crc) return undefined;
  const { from, offer } = JSON.parse(rest.toString("utf8", 0, jsonBytes)) as {
    from: string;
    offer: JsonValue;
  };
  const id = parseNodeId(from);
  invariant(id !== undefined, "a valid header names a node");
  return { from: id, offer: offerFromJson(offer), crc, bytes: HEADER_BYTES + rest.length };
}
