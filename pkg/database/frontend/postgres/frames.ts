import { protocolViolation } from "./failures.js";

export interface Frame {
  /** The message type byte. Empty for the startup message, which has none. */
  readonly type: string;
  readonly content: Buffer;
}

/** Reassembles length-prefixed messages from a byte stream. */
export class FrameDecoder {
  #parts: Buffer[] = [];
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
    this.#parts.push(bytes);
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
    this.#parts[0] = all.subarray(size);
    this.#size -= size;
    if (all.length === size) this.#parts.shift();
    const type = isFirst ? "" : String.fromCharCode(all[0] as number);
    return { type, content: all.subarray(head, size) };
  }

  /** A large message is concatenated only once. */
  #contiguous(bytes: number): Buffer {
    const [first] = this.#parts;
    if (first !== undefined && first.length >= bytes) return first;
    const all = Buffer.concat(this.#parts);
    this.#parts = [all];
    return all;
  }
}
