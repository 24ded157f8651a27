import type { File } from "../runtime/index.ts";
import {
  decodeHeader,
  decodeRecord,
  HEADER_BYTES,
  RecordView,
  type SegmentHeader,
  SHORT,
  shortRecordBytes,
} from "./format.ts";
import { LOG_LIMITS } from "./limits.ts";

/** The read buffer of a segment scan. It grows to fit the largest record. */
export class ScanBuffer {
  bytes: Uint8Array;
  view: DataView;
  readonly record = new RecordView();

  constructor(sizeBytes: number) {
    this.bytes = new Uint8Array(sizeBytes);
    this.view = new DataView(this.bytes.buffer);
  }

  fill(file: File, from: number, to: number): number {
    return file.read(this.bytes.subarray(0, to - from), from);
  }

  ensure(sizeBytes: number): void {
    if (this.bytes.length < sizeBytes) this.resize(sizeBytes);
  }

  resize(sizeBytes: number): void {
    this.record.payload = new Uint8Array(0);
    this.bytes = new Uint8Array(sizeBytes);
    this.view = new DataView(this.bytes.buffer);
  }
}

export function readHeader(file: File): SegmentHeader | undefined {
  const bytes = new Uint8Array(HEADER_BYTES);
  const count = file.read(bytes, 0);
  return decodeHeader(bytes.subarray(0, count));
}

/**
 * Visits records in order from offset `from`, until an invalid record, the end of the file, or a
 * record for which `visit` returns false. The record object is valid only during the call.
 * @returns the end offset of the last accepted record
 */
export function scanRecords(
  file: File,
  buffer: ScanBuffer,
  from: number,
  visit: (record: RecordView) => boolean,
): number {
  const size = file.sizeBytes();
  const { record } = buffer;
  let position = from;
  while (position < size) {
    const filled = buffer.fill(file, position, size);
    let at = 0;
    for (;;) {
      const length = decodeRecord(buffer.bytes, buffer.view, at, filled, record);
      if (length < 0) {
        if (length !== SHORT || position + filled >= size) return position + at;
        break;
      }
      record.offset = position + at;
      if (!visit(record)) return position + at;
      at += length;
    }
    if (at === 0) {
      if (buffer.bytes.length >= LOG_LIMITS.payloadBytesMax * 2) return position;
      const needed = shortRecordBytes(buffer.view, filled);
      buffer.ensure(needed > buffer.bytes.length ? needed : buffer.bytes.length * 4);
    }
    position += at;
  }
  return position;
}

/**
 * Searches for evidence that the first `durable` bytes of this segment had been fsynced: a valid
 * record that was written after that fsync. Tries every byte offset, starting at `from`.
 * @returns the record's offset; undefined if there is none
 */
export function findDurabilityProof(
  file: File,
  buffer: ScanBuffer,
  from: number,
  durable: number,
): number | undefined {
  const size = file.sizeBytes();
  const { record } = buffer;
  buffer.ensure(Math.min(LOG_LIMITS.scanBytes, size));
  let position = from;
  while (position < size) {
    const filled = buffer.fill(file, position, size);
    const atEnd = position + filled >= size;
    let at = 0;
    let grow = false;
    for (; at < filled; at += 1) {
      const length = decodeRecord(buffer.bytes, buffer.view, at, filled, record);
      if (length > 0) {
        const mark = record.durableBytes;
        if (mark >= durable && mark <= position + at) return position + at;
      } else if (length === SHORT && !atEnd) {
        grow = at === 0;
        break;
      }
    }
    if (grow) {
      if (buffer.bytes.length < LOG_LIMITS.payloadBytesMax * 2) {
        buffer.ensure(buffer.bytes.length * 4);
        continue;
      }
      at = 1;
    }
    position += at;
  }
  return undefined;
}
