import { ByteCollector } from "../../../base/byte-collector.ts";

/** Stands in for a message that exceeded the size limit and was dropped. */
export const TOO_LARGE = Symbol("too large");

/** Reassembles Bolt messages from chunks, which may be split across reads at any byte. */
export class Dechunker {
  readonly #parts = new ByteCollector();
  #chunkRemaining = 0;
  /** The high byte of a chunk header whose low byte has not arrived yet. */
  #headerHighByte: number | undefined;
  #isTooLarge = false;

  /** The bytes held of the incomplete message. */
  get size(): number {
    return this.#parts.size;
  }

  /**
   * Consumes bytes from the socket and extracts the messages that they complete.
   * @param bytes retained without copying until the messages in the buffer are complete
   */
  read(
    bytes: Buffer,
    messageBytesMax: number,
    onMessage: (message: Buffer | typeof TOO_LARGE) => void,
  ): void {
    let at = 0;
    while (at < bytes.length) {
      if (this.#chunkRemaining > 0) {
        const part = bytes.subarray(at, at + this.#chunkRemaining);
        this.#append(part, messageBytesMax);
        this.#chunkRemaining -= part.length;
        at += part.length;
        continue;
      }
      const byte = bytes[at++] as number;
      if (this.#headerHighByte === undefined) {
        this.#headerHighByte = byte;
        continue;
      }
      this.#chunkRemaining = this.#headerHighByte * 256 + byte;
      this.#headerHighByte = undefined;
      if (this.#chunkRemaining === 0 && (this.#parts.size > 0 || this.#isTooLarge))
        onMessage(this.#take());
    }
  }

  #append(part: Buffer, messageBytesMax: number): void {
    if (this.#isTooLarge) return;
    this.#isTooLarge = this.#parts.size + part.length > messageBytesMax;
    if (this.#isTooLarge) this.#parts.clear();
    else this.#parts.push(part);
  }

  #take(): Buffer | typeof TOO_LARGE {
    const message = this.#isTooLarge ? TOO_LARGE : this.#parts.take();
    this.#isTooLarge = false;
    return message;
  }
}
