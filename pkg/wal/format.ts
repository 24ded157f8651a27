import { crc32 } from "node:zlib";
import { invariant, type NodeId, type Position, toLogIndex, toTerm } from "../base/index.ts";
import type { EntryKind, HardState } from "../replication/ports/index.ts";
import { LOG_LIMITS } from "./limits.ts";

/** Version of the segment format. All integers in it are little-endian. */
export const FORMAT_VERSION = 1;
export const HEADER_BYTES = 256;
export const RECORD_BYTES = 32;

const MAGIC = Buffer.from("NORNWAL\n", "latin1");
const CLUSTER_ID_BYTES_MAX = 192;
/**
 * Magic number in the upper three bytes of a record's 32-bit type field, so that zeroed bytes never
 * parse as a record.
 */
const RECORD_MARK = 0x4c574e00;
const WORD = 0x1_0000_0000;

export const RECORD_TYPES = {
  command: 1,
  noop: 2,
  config: 3,
  marker: 4,
  level: 5,
  hardState: 16,
  truncate: 17,
  seal: 18,
} as const;

const KINDS: readonly (EntryKind | undefined)[] = [
  undefined,
  "command",
  "noop",
  "config",
  "marker",
  "level",
];

/**
 * @returns the entry kind of a record type; undefined for hard state, truncation and clean-shutdown
 * records
 */
export function entryKind(type: number): EntryKind | undefined {
  return KINDS[type];
}

export function isKnownType(type: number): boolean {
  return (type >= 1 && type <= 5) || (type >= 16 && type <= 18);
}

export interface SegmentHeader {
  readonly version: number;
  readonly clusterId: string;
  readonly group: number;
  /** Segment number, counted from 1 without gaps. */
  readonly sequence: number;
  /** Index and term of the entry that precedes this segment. */
  readonly base: Position;
  /** Exact size of the previous segment; 0 if there is none. */
  readonly previousBytes: number;
  /**
   * If true, the whole log was discarded when this segment was created, so all earlier segments are
   * obsolete.
   */
  readonly reset: boolean;
}

/** `SEQUENCE-FIRSTINDEX.log`, zero-padded so that names sort in write order. */
export function segmentName(sequence: number, firstIndex: number): string {
  return `${String(sequence).padStart(10, "0")}-${String(firstIndex).padStart(20, "0")}.log`;
}

const NAME = /^(\d{10})-(\d{20})\.log$/;

/**
 * Parses a segment file name into its sequence number and first index.
 * @returns undefined if the name is not that of a segment
 */
export function parseSegmentName(
  name: string,
): { readonly sequence: number; readonly firstIndex: number } | undefined {
  const match = NAME.exec(name);
  if (match === null) return undefined;
  return { sequence: Number(match[1]), firstIndex: Number(match[2]) };
}

function setCount(view: DataView, at: number, value: number): void {
  view.setUint32(at, value >>> 0, true);
  view.setUint32(at + 4, (value / WORD) >>> 0, true);
}

function getCount(view: DataView, at: number): number {
  return view.getUint32(at + 4, true) * WORD + view.getUint32(at, true);
}

export function encodeHeader(header: SegmentHeader, target: Uint8Array): void {
  const cluster = Buffer.from(header.clusterId, "utf8");
  invariant(cluster.length <= CLUSTER_ID_BYTES_MAX, "a cluster id has at most 192 bytes");
  const view = new DataView(target.buffer, target.byteOffset, HEADER_BYTES);
  target.fill(0, 0, HEADER_BYTES);
  target.set(MAGIC, 0);
  view.setUint32(8, header.version, true);
  view.setUint32(12, header.group, true);
  setCount(view, 16, header.sequence);
  setCount(view, 24, header.base.index);
  setCount(view, 32, header.base.term);
  view.setUint32(40, header.previousBytes, true);
  view.setUint8(44, header.reset ? 1 : 0);
  view.setUint8(45, cluster.length);
  target.set(cluster, 46);
  view.setUint32(252, crc32(target.subarray(0, 252)), true);
}

/**
 * Decodes a segment header. Future formats must keep the offsets of magic, version and checksum, so
 * that a newer header can be distinguished from a corrupt one.
 * @returns undefined if the header is incomplete or corrupt
 */
export function decodeHeader(bytes: Uint8Array): SegmentHeader | undefined {
  if (bytes.length < HEADER_BYTES || !MAGIC.equals(bytes.subarray(0, 8))) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, HEADER_BYTES);
  if (view.getUint32(252, true) !== crc32(bytes.subarray(0, 252))) return undefined;
  const length = Math.min(view.getUint8(45), CLUSTER_ID_BYTES_MAX);
  const index = getCount(view, 24);
  const term = getCount(view, 32);
  return {
    version: view.getUint32(8, true),
    group: view.getUint32(12, true),
    sequence: getCount(view, 16),
    base: { index: toLogIndex(index), term: toTerm(term) },
    previousBytes: view.getUint32(40, true),
    reset: view.getUint8(44) === 1,
    clusterId: Buffer.from(bytes.subarray(46, 46 + length)).toString("utf8"),
  };
}

/**
 * Encodes one record at byte offset `at`. `payload` may already lie at its final offset in the
 * target buffer.
 * @returns the end offset of the record
 */
export function encodeRecord(
  target: { readonly bytes: Uint8Array; readonly view: DataView },
  at: number,
  type: number,
  index: number,
  term: number,
  durableBytes: number,
  payload: Uint8Array,
): number {
  const { bytes, view } = target;
  const end = at + RECORD_BYTES + payload.length;
  view.setUint32(at + 4, payload.length, true);
  view.setUint32(at + 8, RECORD_MARK | type, true);
  view.setUint32(at + 12, durableBytes, true);
  setCount(view, at + 16, index);
  setCount(view, at + 24, term);
  bytes.set(payload, at + RECORD_BYTES);
  view.setUint32(at, crc32(bytes.subarray(at + 4, end)), true);
  return end;
}

/** The output of `decodeRecord`, reused to avoid an allocation per record. */
export class RecordView {
  type = 0;
  index = 0;
  term = 0;
  /**
   * Number of bytes of the segment that were durable when the record was written; 0 if the segment
   * header was not yet durable.
   */
  durableBytes = 0;
  /** Byte offset of the record in its segment file. */
  offset = 0;
  payload: Uint8Array = new Uint8Array(0);
}

export const SHORT = -1;
export const BAD = -2;

/**
 * Decodes the record at `at`, reading no further than `end`.
 * @returns the record's size, `SHORT` if it extends beyond `end`, or `BAD` if it is invalid
 */
export function decodeRecord(
  bytes: Uint8Array,
  view: DataView,
  at: number,
  end: number,
  into: RecordView,
): number {
  if (at + RECORD_BYTES > end) return SHORT;
  const typeWord = view.getUint32(at + 8, true);
  if ((typeWord & 0xffffff00) !== RECORD_MARK) return BAD;
  const length = view.getUint32(at + 4, true);
  if (length > LOG_LIMITS.payloadBytesMax) return BAD;
  const recordEnd = at + RECORD_BYTES + length;
  if (recordEnd > end) return SHORT;
  if (crc32(bytes.subarray(at + 4, recordEnd)) !== view.getUint32(at, true)) return BAD;
  into.type = typeWord & 0xff;
  into.durableBytes = view.getUint32(at + 12, true);
  into.index = getCount(view, at + 16);
  into.term = getCount(view, at + 24);
  into.payload = bytes.subarray(at + RECORD_BYTES, recordEnd);
  return RECORD_BYTES + length;
}

/** The bytes needed to decode the first record of a buffer, for which `decodeRecord` was `SHORT`. */
export function shortRecordBytes(view: DataView, end: number): number {
  return RECORD_BYTES + (end < RECORD_BYTES ? 0 : view.getUint32(4, true));
}

/**
 * Encodes the payload of a hard state record: the fencing epoch and the vote. The commit index and
 * the term go in the record's index and term fields.
 */
export function encodeHardState(state: HardState): Uint8Array {
  const vote = state.votedFor ?? "";
  const bytes = Buffer.allocUnsafe(8 + vote.length);
  bytes.writeUInt32LE(state.epoch % 2 ** 32, 0);
  bytes.writeUInt32LE(Math.floor(state.epoch / 2 ** 32), 4);
  bytes.write(vote, 8, "latin1");
  return bytes;
}

export function decodeHardState(record: RecordView): HardState {
  const { payload } = record;
  const view = new DataView(payload.buffer, payload.byteOffset, payload.length);
  const vote = Buffer.from(payload.subarray(8)).toString("latin1");
  return {
    term: toTerm(record.term),
    commit: toLogIndex(record.index),
    epoch: getCount(view, 0),
    votedFor: vote === "" ? null : (vote as NodeId),
  };
}
