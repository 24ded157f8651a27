import { isNoSpace } from "../base/index.js";
import type { Entry, HardState } from "../replication/ports/index.js";
import type { File } from "../runtime/index.js";
import type { ActiveSegment } from "./active-segment.js";
import { encodeHardState, RECORD_TYPES } from "./format.js";
import { LOG_LIMITS } from "./limits.js";
import type { RecordBatch } from "./record-batch.js";

const CHECKSUM_BYTES = 4;

/**
 * The records of one append on their way to a segment: all of them or none, also after a power cut.
 * Several are written with the first checksum inverted, which is put right last and in place. Should
 * the disk be full before that, recovery finds no first record and cuts all that lies behind it, so
 * what was refused cannot come back. A record alone needs no second write: a part of it is none.
 */
export class SegmentAppend {
  readonly #segment: ActiveSegment;
  readonly #batch: RecordBatch;
  readonly #checksum = new Uint8Array(CHECKSUM_BYTES);
  #end: number;
  #records = 0;

  /** @param batch - used from its start on; it belongs to this append until `finish` is over */
  constructor(segment: ActiveSegment, batch: RecordBatch) {
    this.#segment = segment;
    this.#batch = batch;
    this.#end = segment.sizeBytes;
    batch.clear();
  }

  /** Before all others: a record that may stay whatever becomes of them. */
  carry(type: number, index: number, term: number, payload: Uint8Array): void {
    this.#batch.add(type, index, term, this.#segment.durableBytes, payload);
  }

  /** @returns where in the segment the record begins */
  add(type: number, index: number, term: number, payload: Uint8Array): number {
    const batch = this.#batch;
    if (batch.usedBytes > 0 && batch.usedBytes + payload.length > LOG_LIMITS.writeBytesMax) {
      this.#flushInverted();
    }
    this.#records += 1;
    return this.#end + batch.add(type, index, term, this.#segment.durableBytes, payload);
  }

  /** @throws the error of the file; then nothing was added, whatever lies behind the segment's end */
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
   * A full disk takes less than all. Over NFS a write can succeed and report that an earlier one
   * found no room: that is a failed sync, and what was written might come back.
   */
  #put(bytes: Uint8Array, position: number): void {
    const { file } = this.#segment;
    try {
      file.write(bytes, position);
    } catch (cause) {
      if (!isNoSpace(cause) || !holds(file, bytes, position)) throw cause;
      throw new Error("the disk took a write and then said that it is full", { cause });
    }
  }
}

function holds(file: File, bytes: Uint8Array, position: number): boolean {
  const found = new Uint8Array(bytes.length);
  return file.read(found, position) === bytes.length && Buffer.compare(found, bytes) === 0;
}

/** @returns where in the segment each begins */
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

/** For a state whose only news is what was committed: that is true with or without what follows. */
export function carryCommit(to: SegmentAppend, state: HardState): void {
  to.carry(RECORD_TYPES.hardState, state.commit, state.term, encodeHardState(state));
}
