import type { Value } from "../value.ts";
import { Packer, type PackStreamFormat } from "./packer.ts";

const CHUNK_BYTES_MAX = 0xffff;
const RECORD = 0x71;

/** Encodes Bolt messages and splits them into chunks. */
export class MessageWriter {
  readonly #packer: Packer;

  constructor(format: PackStreamFormat) {
    this.#packer = new Packer(format);
  }

  get length(): number {
    return this.#packer.length;
  }

  /** Writes one message. If a field cannot be encoded, writes nothing and throws. */
  message(tag: number, fields: readonly Value[]): void {
    const packer = this.#packer;
    const start = packer.length;
    try {
      packer.uint16(0);
      packer.structure(tag, fields.length);
      for (const field of fields) packer.pack(field);
      this.#end(start);
    } catch (error) {
      packer.clear(start);
      throw error;
    }
  }

  record(values: readonly Value[]): void {
    this.message(RECORD, [values]);
  }

  /**
   * Writes a RECORD message.
   * @param values the record's fields, as a list already encoded in this writer's format
   */
  packedRecord(values: Uint8Array): void {
    const start = this.#packer.length;
    this.#packer.uint16(0);
    this.#packer.structure(RECORD, 1);
    this.#packer.raw(values);
    this.#end(start);
  }

  /** Returns everything written since the last call, and transfers ownership of the buffer. */
  take(): Buffer {
    return this.#packer.take();
  }

  #end(start: number): void {
    const packer = this.#packer;
    const size = packer.length - start - 2;
    if (size <= CHUNK_BYTES_MAX) packer.uint16(size, start);
    else {
      const message = Buffer.from(packer.bytes.subarray(start + 2));
      packer.clear(start);
      for (let at = 0; at < size; at += CHUNK_BYTES_MAX) {
        const chunk = message.subarray(at, at + CHUNK_BYTES_MAX);
        packer.uint16(chunk.length);
        packer.raw(chunk);
      }
    }
    packer.uint16(0);
  }
}
