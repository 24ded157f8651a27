import { invariant } from "../base/index.ts";
import { encodeRecord, RECORD_BYTES } from "./format.ts";
import { LOG_LIMITS } from "./limits.ts";

const FIRST_BYTES = 1024 * 1024;
/** Only a single large record makes the buffer larger than this. */
const RETAINED_BYTES_MAX = 2 * LOG_LIMITS.writeBytesMax;

/** A reusable buffer in which records are encoded before they are written. */
export class RecordBatch {
  #bytes = new Uint8Array(FIRST_BYTES);
  #target = { bytes: this.#bytes, view: new DataView(this.#bytes.buffer) };
  #used = 0;

  get usedBytes(): number {
    return this.#used;
  }

  clear(): void {
    this.#used = 0;
    if (this.#bytes.length > RETAINED_BYTES_MAX) this.#replace(new Uint8Array(FIRST_BYTES));
  }

  /** @returns the encoded records, valid until the next `add` or `clear` */
  bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#used);
  }

  /**
   * Encodes a record at the end of the batch.
   * @returns the record's offset in the batch
   */
  add(
    type: number,
    index: number,
    term: number,
    durableBytes: number,
    payload: Uint8Array,
  ): number {
    const at = this.#used;
    const needed = at + RECORD_BYTES + payload.length;
    if (needed > this.#bytes.length) this.#grow(needed);
    this.#used = encodeRecord(this.#target, at, type, index, term, durableBytes, payload);
    return at;
  }

  #grow(needed: number): void {
    invariant(
      needed <= LOG_LIMITS.payloadBytesMax + LOG_LIMITS.writeBytesMax + RECORD_BYTES,
      "a record batch is flushed before it exceeds its size limit",
    );
    const bytes = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
    bytes.set(this.bytes());
    this.#replace(bytes);
  }

  #replace(bytes: Uint8Array<ArrayBuffer>): void {
    this.#bytes = bytes;
    this.#target = { bytes, view: new DataView(bytes.buffer) };
  }
}
