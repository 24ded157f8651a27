import { asBuffer } from "../../base/bytes.ts";
import type { Literal } from "./literal.ts";

/**
 * A fast-path scanner for canonical JSON: the exact bytes that this package's encoder produces, as
 * does that of NornicDB, a separate database with the same wire protocol.
 */
export class ByteCursor {
  readonly bytes: Buffer;
  readonly end: number;
  at: number;
  /** A view of `bytes`, for reading several bytes at once. */
  readonly view: DataView;
  /** The getter `bytes.buffer` is a call into the runtime. */
  readonly #memory: ArrayBufferLike;
  /** The entries of a batch repeat one timestamp, which is converted to a string once. */
  #lastDecimal = "";
  #rememberedAt = 0;
  #rememberedLength = 0;

  constructor(bytes: Uint8Array, from: number, end: number) {
    this.bytes = asBuffer(bytes);
    this.#memory = bytes.buffer;
    this.view = new DataView(this.#memory, bytes.byteOffset, bytes.byteLength);
    this.at = from;
    this.end = end;
  }

  /** A view of the input from `start` to here. */
  since(start: number): Buffer {
    return Buffer.from(this.#memory, this.bytes.byteOffset + start, this.at - start);
  }

  peek(): number {
    return this.at < this.end ? (this.bytes[this.at] as number) : -1;
  }

  /** Consumes `expected` if the input continues with it. */
  literal(expected: Literal): boolean {
    const { at, view } = this;
    const end = at + expected.length;
    if (end > this.end || view.getInt32(end - 4, true) !== expected.lastWord) return false;
    const { words } = expected;
    for (let i = 0; i < words.length; i++) {
      if (view.getInt32(at + 4 * i, true) !== words[i]) return false;
    }
    this.at = end;
    return true;
  }

  /** Marks the input from `start` to here, which the caller has validated, for `skipRepetition`. */
  remember(start: number): void {
    this.#rememberedAt = start;
    this.#rememberedLength = this.at - start;
  }

  /** Consumes a copy of the remembered input, if one follows and has at least eight bytes. */
  skipRepetition(): boolean {
    const { at, view } = this;
    const earlier = this.#rememberedAt;
    const length = this.#rememberedLength;
    if (length < 8 || at + length > this.end) return false;
    // Printable ASCII is never NaN or zero as a double, so equal doubles are equal bytes.
    for (let next = 0; next < length; next += 8) {
      const offset = Math.min(next, length - 8);
      if (view.getFloat64(at + offset, true) !== view.getFloat64(earlier + offset, true))
        return false;
    }
    this.at = at + length;
    return true;
  }

  /** @returns a non-negative integer of up to 15 digits without leading zeros, or -1 */
  count(): number {
    const { bytes, end, at: start } = this;
    let value = 0;
    let at = start;
    for (; at < end; at += 1) {
      const digit = (bytes[at] as number) - 0x30;
      if (digit < 0 || digit > 9) break;
      value = value * 10 + digit;
    }
    this.at = at;
    const digits = at - start;
    if (digits === 0 || digits > 15) return -1;
    return digits > 1 && this.bytes[start] === 0x30 ? -1 : value;
  }

  /** @returns the digits of a signed 64-bit integer, or "" */
  decimal(): string {
    const start = this.at;
    if (this.peek() === 0x2d) this.at += 1;
    const first = this.at;
    this.count();
    const digits = this.at - first;
    if (digits === 0 || digits > 19 || (this.bytes[first] === 0x30 && this.at - start > 1))
      return "";
    if (digits === 19 && (this.bytes[first] as number) > 0x38) return "";
    if (!this.#hasRead(this.#lastDecimal, start))
      this.#lastDecimal = this.bytes.toString("latin1", start, this.at);
    return this.#lastDecimal;
  }

  #hasRead(text: string, start: number): boolean {
    if (text.length !== this.at - start) return false;
    for (let i = 0; i < text.length; i++) {
      if (this.bytes[start + i] !== text.charCodeAt(i)) return false;
    }
    return true;
  }

  /**
   * Consumes the rest of a printable ASCII string without escapes, after its opening quote.
   * @returns the offset of the closing quote, or -1
   */
  plainString(): number {
    const { bytes, end, view } = this;
    const plain = PLAIN;
    let at = this.at;
    for (; at + 4 <= end; at += 4) {
      const word = view.getInt32(at, true);
      const low = plain[word & 0xff]! & plain[(word >>> 8) & 0xff]!;
      if ((low & plain[(word >>> 16) & 0xff]! & plain[word >>> 24]!) === 0) break;
    }
    for (; at < end; at++) {
      const byte = bytes[at] as number;
      if (byte === 0x22) {
        this.at = at + 1;
        return at;
      }
      if (plain[byte] !== 1) return -1;
    }
    return -1;
  }

  /** @returns the contents of a quoted string without escapes, or undefined */
  plainText(): string | undefined {
    if (this.peek() !== 0x22) return undefined;
    this.at += 1;
    const start = this.at;
    const close = this.plainString();
    return close < 0 ? undefined : this.bytes.toString("latin1", start, close);
  }

  /** Skips a JSON object by matching braces, without validating its contents. */
  object(): boolean {
    if (this.peek() !== 0x7b) return false;
    let depth = 0;
    for (let at = this.at; at < this.end; at++) {
      const byte = this.bytes[at];
      if (byte === 0x22) {
        at = this.#closingQuote(at + 1);
      } else if (byte === 0x7b) {
        depth += 1;
      } else if (byte === 0x7d) {
        depth -= 1;
        if (depth > 0) continue;
        this.at = at + 1;
        return true;
      }
    }
    return false;
  }

  #closingQuote(from: number): number {
    let at = from;
    while (at < this.end && this.bytes[at] !== 0x22) at += this.bytes[at] === 0x5c ? 2 : 1;
    return at;
  }
}

/** Lookup table: 1 for the ASCII characters that need no escape in a canonical string. */
export const PLAIN = new Uint8Array(256);
for (let byte = 0x20; byte < 0x7f; byte++) {
  if (!'"\\<>&'.includes(String.fromCharCode(byte))) PLAIN[byte] = 1;
}
