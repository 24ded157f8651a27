import { ByteCollector } from "../../../base/byte-collector.ts";
import { protocolViolation } from "./failures.ts";

export interface Frame {
  /** The message type byte. Empty for the startup message, which has none. */
  readonly type: string;
  readonly content: Buffer;
}

const EMPTY = Buffer.alloc(0);

/** Reassembles length-prefixed messages from a byte stream. */
export class FrameDecoder {
  /** The contiguous start of the buffered bytes, and those that have arrived since. */
  #first: Buffer = EMPTY;
  readonly #rest = new ByteCollector();
  #size = 0;

  /** Number of buffered bytes. */
  get size(): number {
    return this.#size;
  }

  /** The size of the incomplete message that `take` has found; 0 if its header is incomplete. */
  get awaitedSize(): number {
    return this.#size < 5 ? 0 : this.#contiguous(5).readInt32BE(1) + 1;
  }

  push(bytes: Buffer): void {
    if (this.#size === 0) this.#first = bytes;
    else this.#rest.push(bytes);
    this.#size += bytes.length;
  }

  /**
   * Removes and returns the next message, or undefined if that message is incomplete.
   * @throws SqlError `08P01` for a length that is too large or less than 4
   */
  take(isFirst: boolean, bytesMax: number): Frame | undefined {
    const head = isFirst ? 4 : 5;
    if (this.#size < head) return undefined;
    const start = this.#contiguous(head);
    const length = start.readInt32BE(head - 4);
    if (length < 4 || length > bytesMax)
      throw protocolViolation(`invalid message length: ${length}; the limit is ${bytesMax}`);
    const size = head - 4 + length;
    if (this.#size < size) return undefined;
    const all = this.#contiguous(size);
    this.#first = all.length === size ? EMPTY : all.subarray(size);
    this.#size -= size;
    const type = isFirst ? "" : String.fromCharCode(all[0] as number);
    return { type, content: all.subarray(head, size) };
  }

  /** A large message is concatenated only once. */
  #contiguous(bytes: number): Buffer {
    if (this.#first.length < bytes) this.#first = this.#rest.take(this.#first);
    return this.#first;
  }
}
