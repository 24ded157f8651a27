import { isNoSpace } from "../base/index.ts";
import type { Entry, HardState } from "../replication/ports/index.ts";
import type { File } from "../runtime/index.ts";
import type { ActiveSegment } from "./active-segment.ts";
import { encodeHardState, RECORD_TYPES } from "./format.ts";
import { LOG_LIMITS } from "./limits.ts";
import type { RecordBatch } from "./record-batch.ts";

const CHECKSUM_BYTES = 4;

/**
 * Appends records to a segment so that an append refused for lack of space never reappears, even
 * after a power failure.
 *
 * A multi-record append is written with its first checksum inverted, and that checksum is corrected
 * in place last. If the disk fills up earlier, recovery finds an invalid first record and truncates
 * from there. A single record needs no second write, because a partial record is invalid anyway.
 */
export class SegmentAppend {
  readonly #segment: ActiveSegment;
  readonly #batch: RecordBatch;
  readonly #checksum = new Uint8Array(CHECKSUM_BYTES);
  #end: number;
  #records = 0;

  /** @param batch - cleared, and owned by this append until `finish` returns */
  constructor(segment: ActiveSegment, batch: RecordBatch) {
    this.#segment = segment;
    this.#batch = batch;
    this.#end = segment.sizeBytes;
    batch.clear();
  }

  /**
   * Adds a record at the start of the append, exempt from the append's atomicity: this record may
   * survive even if the other records are refused for lack of space.
   */
  carry(type: number, index: number, term: number, payload: Uint8Array): void {
    this.#batch.add(type, index, term, this.#segment.durableBytes, payload);
  }

  /**
   * Adds a record to the append.
   * @returns the record's offset in the segment
   */
  add(type: number, index: number, term: number, payload: Uint8Array): number {
    const batch = this.#batch;
    if (batch.usedBytes > 0 && batch.usedBytes + payload.length > LOG_LIMITS.writeBytesMax) {
      this.#flushInverted();
    }
    this.#records += 1;
    return this.#end + batch.add(type, index, term, this.#segment.durableBytes, payload);
  }

  /**
   * Writes the remaining records and completes the append.
   * @throws the file system's error. The segment's logical size is then unchanged.
   */
  finish(): void {
    const isBegun = this.#end > this.#segment.sizeBytes;
    if (isBegun || this.#records > 1) {
      this.#flushInverted();
      this.#put(this.#checksum, this.#segment.sizeBytes);
    } else this.#flush(this.#batch.bytes());
    this.#segment.sizeBytes = this.#end;
  }

  #flushInverted(): void {
    const bytes = this.#batch.bytes();
    if (this.#end === this.#segment.sizeBytes) {
      this.#checksum.set(bytes.subarray(0, CHECKSUM_BYTES));
      for (let i = 0; i < CHECKSUM_BYTES; i += 1) bytes[i] = ~(bytes[i] as number);
    }
    this.#flush(bytes);
  }

  #flush(bytes: Uint8Array): void {
    this.#put(bytes, this.#end);
    this.#end += bytes.length;
    this.#batch.clear();
  }

  /**
   * Writes bytes at `position`. ENOSPC normally leaves a partial write, but on NFS a complete write
   * can report the ENOSPC of an earlier one. That case is treated as a failed sync, because the
   * written records might survive.
   */
  #put(bytes: Uint8Array, position: number): void {
    const { file } = this.#segment;
    try {
      file.write(bytes, position);
    } catch (cause) {
      if (!isNoSpace(cause) || !containsBytes(file, bytes, position)) throw cause;
      throw new Error("a complete write reported a full disk", { cause });
    }
  }
}

function containsBytes(file: File, bytes: Uint8Array, position: number): boolean {
  const found = new Uint8Array(bytes.length);
  return file.read(found, position) === bytes.length && Buffer.compare(found, bytes) === 0;
}

/** @returns the offset of each entry in the segment */
export function addEntries(to: SegmentAppend, entries: readonly Entry[]): number[] {
  return entries.map((e) => to.add(RECORD_TYPES[e.kind], e.index, e.term, e.payload));
}

export function addHardState(
  to: SegmentAppend,
  state: HardState,
  type: number = RECORD_TYPES.hardState,
): void {
  to.add(type, state.commit, state.term, encodeHardState(state));
}

/**
 * Adds a hard state record (term, vote and commit index) in which only the commit index has
 * advanced. It stays valid even if the entries of the same append are refused.
 */
export function carryCommit(to: SegmentAppend, state: HardState): void {
  to.carry(RECORD_TYPES.hardState, state.commit, state.term, encodeHardState(state));
}
