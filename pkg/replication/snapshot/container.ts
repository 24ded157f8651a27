import { createHash, type Hash } from "node:crypto";
import { crc32 } from "node:zlib";
import { ByteReader, isSafeCount, type Position, toLogIndex, toTerm } from "../../base/index.ts";
import { decodeHistory, encodeHistory, type History } from "../history/index.ts";
import { StateMachineError } from "../ports/index.ts";

/*
 * header   "NORNSNAP", u32 version, u32 manifest bytes, manifest (JSON), u32 CRC32 of all before
 * chunk    u32 bytes (never 0), u32 CRC32 of the payload, payload
 * trailer  u32 0, u64 sum of payload bytes, SHA-256 of everything before it
 * All numbers are big-endian; nothing follows the trailer.
 */
const MAGIC = Buffer.from("NORNSNAP", "latin1");
const VERSION = 1;
const HEADER_BYTES = MAGIC.length + 8;
const MANIFEST_BYTES_MAX = 65_536;
/** The newest timelines of a history that fit in a manifest, with the longest node ids. */
const MANIFEST_TIMELINES_MAX = 250;
const HASH_BYTES = 32;
/** Maximum payload of one chunk. Longer buffers are split on write. */
export const CHUNK_BYTES_MAX = 1_048_576;

/** The origin and log position of a snapshot. */
export interface SnapshotManifest {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly position: Position;
  /** Creation time, in Unix milliseconds. */
  readonly createdAt: number;
  /** Format of the body, such as `sqlite`. */
  readonly storage: string;
  /** The identity of the entries up to `position`. Earlier releases neither write nor read it. */
  readonly history?: History | undefined;
}

function invalidSnapshot(what: string): StateMachineError {
  return new StateMachineError("SNAPSHOT_INVALID", `the snapshot is not usable: ${what}`);
}

function u32(...values: number[]): Buffer {
  const bytes = Buffer.alloc(values.length * 4);
  values.forEach((value, at) => {
    bytes.writeUInt32BE(value, at * 4);
  });
  return bytes;
}

/**
 * Encodes a snapshot in the snapshot file format: header, checksummed chunks and trailer. The
 * buffers of `body` are passed through without copying.
 */
export async function* encodeSnapshot(
  manifest: SnapshotManifest,
  body: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const hash = createHash("sha256");
  const hashed = (bytes: Uint8Array) => {
    hash.update(bytes);
    return bytes;
  };
  const newest = manifest.history?.timelines.slice(-MANIFEST_TIMELINES_MAX) ?? [];
  // A writer's code matters only for entries that are not applied yet.
  const timelines = newest.map(({ code: _, ...timeline }) => timeline);
  const history = manifest.history && encodeHistory({ ...manifest.history, timelines });
  const json = Buffer.from(JSON.stringify({ ...manifest, history }));
  if (json.length > MANIFEST_BYTES_MAX) throw invalidSnapshot("its manifest is too long");
  const head = Buffer.concat([MAGIC, u32(VERSION, json.length), json]);
  yield hashed(Buffer.concat([head, u32(crc32(head))]));
  let bodyBytes = 0;
  for await (const part of body) {
    for (let at = 0; at < part.length; at += CHUNK_BYTES_MAX) {
      const chunk = part.subarray(at, at + CHUNK_BYTES_MAX);
      bodyBytes += chunk.length;
      yield hashed(u32(chunk.length, crc32(chunk)));
      yield hashed(chunk);
    }
  }
  const tail = Buffer.alloc(12);
  tail.writeBigUInt64BE(BigInt(bodyBytes), 4);
  yield Buffer.concat([tail, hash.update(tail).digest()]);
}

/**
 * An opened snapshot file. The manifest is already verified; the body is verified as it is read.
 */
export interface DecodedSnapshot {
  readonly manifest: SnapshotManifest;
  /**
   * Streams the body, once. The checksum is only verified at the end, so if the stream throws, the
   * caller must discard everything built from it.
   */
  chunks(): AsyncIterable<Uint8Array>;
}

/**
 * Opens a stream in the snapshot file format and verifies its manifest.
 * @throws StateMachineError `SNAPSHOT_INVALID`, here or while the chunks are read, if the data is
 * truncated, corrupt or followed by extra bytes
 */
export async function decodeSnapshot(source: AsyncIterable<Uint8Array>): Promise<DecodedSnapshot> {
  const reader = new ByteReader(source, (what) => invalidSnapshot(`it is truncated at ${what}`));
  const start = await reader.take(HEADER_BYTES, "its header");
  if (!start.subarray(0, MAGIC.length).equals(MAGIC))
    throw invalidSnapshot("the file is not a snapshot");
  const version = start.readUInt32BE(MAGIC.length);
  if (version !== VERSION)
    throw invalidSnapshot(
      `it has format ${version}, this program reads 1; use the program that saved it`,
    );
  const jsonBytes = start.readUInt32BE(MAGIC.length + 4);
  if (jsonBytes > MANIFEST_BYTES_MAX) throw invalidSnapshot("its manifest is too long");
  const json = await reader.take(jsonBytes, "its manifest");
  const crc = await reader.take(4, "its manifest");
  if (crc.readUInt32BE(0) !== crc32(json, crc32(start)))
    throw invalidSnapshot("its manifest is corrupt");
  const hash = createHash("sha256").update(start).update(json).update(crc);
  const manifest = parseManifest(json);
  return { manifest, chunks: () => readChunks(reader, hash) };
}

async function* readChunks(reader: ByteReader, hash: Hash): AsyncGenerator<Uint8Array> {
  let bodyBytes = 0;
  while (true) {
    const length = await reader.take(4, "its end");
    const chunkBytes = length.readUInt32BE(0);
    hash.update(length);
    if (chunkBytes === 0) break;
    if (chunkBytes > CHUNK_BYTES_MAX) throw invalidSnapshot("a chunk is too long");
    const crc = await reader.take(4, "its end");
    const payload = await reader.take(chunkBytes, "its end");
    if (crc32(payload) !== crc.readUInt32BE(0)) {
      throw invalidSnapshot(`a chunk is corrupt, at byte ${bodyBytes} of the body`);
    }
    hash.update(crc).update(payload);
    bodyBytes += chunkBytes;
    yield payload;
  }
  const total = await reader.take(8, "its end");
  const digest = hash.update(total).digest();
  if (total.readBigUInt64BE(0) !== BigInt(bodyBytes)) throw invalidSnapshot("chunks are missing");
  const given = await reader.take(HASH_BYTES, "its end");
  if (!given.equals(digest)) throw invalidSnapshot("its checksum does not match");
  if (!(await reader.ended())) throw invalidSnapshot("it has trailing bytes");
}

function parseManifest(json: Buffer): SnapshotManifest {
  let value: unknown;
  try {
    value = JSON.parse(json.toString("utf8"));
  } catch {
    throw invalidSnapshot("its manifest is not JSON");
  }
  const { clusterId, nodeId, position, createdAt, storage, history } = Object(value);
  const { index, term } = Object(position);
  const hasStrings = [clusterId, nodeId, storage].every((text) => typeof text === "string");
  if (!hasStrings || ![index, term, createdAt].every(isSafeCount)) {
    throw invalidSnapshot("its manifest lacks a field");
  }
  const at = { index: toLogIndex(index), term: toTerm(term) };
  const manifest = { clusterId, nodeId, position: at, createdAt, storage };
  try {
    return history === undefined ? manifest : { ...manifest, history: decodeHistory(history) };
  } catch {
    throw invalidSnapshot("its manifest has an invalid history");
  }
}
