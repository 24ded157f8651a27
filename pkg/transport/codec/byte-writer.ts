import { PLAIN } from "./byte-cursor.ts";
import type { Literal } from "./literal.ts";

/** Characters that `JSON.stringify` escapes differently from NornicDB. */
const SPECIAL = /[<>&\u2028\u2029\ufffd\b\f\ud800-\udfff]/;
const SPECIALS = /\\[bf]|\\\\|\\ud[89a-f][0-9a-f]{2}|[<>&\u2028\u2029\ufffd]/g;

/** Quotes a string as NornicDB's encoder does. U+FFFD is always escaped. */
export function quote(text: string): string {
  const json = JSON.stringify(text);
  if (!SPECIAL.test(text)) return json;
  return json.replace(SPECIALS, (found) => {
    if (found === "\\\\") return found;
    if (found === "\\b") return "\\u0008";
    if (found === "\\f") return "\\u000c";
    if (found.length > 1) return "\\ufffd";
    return `\\u${found.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}

const LOOP_LENGTH_MAX = 64;

const viewOf = ({ buffer, byteOffset, length }: Buffer): DataView =>
  new DataView(buffer, byteOffset, length);

/** A growable output buffer for one or more frames. */
export class ByteWriter {
  #buffer: Buffer;
  #view: DataView;
  #at = 0;

  constructor(bytes: number) {
    this.#buffer = Buffer.allocUnsafe(bytes);
    this.#view = viewOf(this.#buffer);
  }

  get length(): number {
    return this.#at;
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes > this.#buffer.length) this.#grow(this.#at + bytes);
  }

  #grow(needed: number): void {
    const grown = Buffer.allocUnsafe(Math.max(needed, this.#buffer.length * 2));
    this.#buffer.copy(grown, 0, 0, this.#at);
    this.#buffer = grown;
    this.#view = viewOf(grown);
  }

  skip(bytes: number): void {
    this.#reserve(bytes);
    this.#at += bytes;
  }

  /** Short strings are nearly always ASCII, for which a loop is faster than `Buffer.write`. */
  text(text: string): void {
    const isShort = text.length <= LOOP_LENGTH_MAX;
    this.#reserve(isShort ? text.length * 3 : Buffer.byteLength(text));
    if (!isShort || !this.#ascii(text)) {
      this.#at += this.#buffer.write(text, this.#at, "utf8");
    }
  }

  /** @returns false, without advancing, if the string is not ASCII */
  #ascii(text: string): boolean {
    const buffer = this.#buffer;
    let at = this.#at;
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      if (code > 0x7f) return false;
      buffer[at++] = code;
    }
    this.#at = at;
    return true;
  }

  literal({ length, words, lastWord }: Literal): void {
    this.#reserve(length);
    const view = this.#view;
    const start = this.#at;
    for (let i = 0; i < words.length; i++) view.setInt32(start + 4 * i, words[i] as number, true);
    view.setInt32(start + length - 4, lastWord, true);
    this.#at = start + length;
  }

  byte(value: number): void {
    if (this.#at === this.#buffer.length) this.#reserve(1);
    this.#buffer[this.#at++] = value;
  }

  /**
   * Writes an integer as decimal digits.
   * @param value - a non-negative safe integer
   */
  count(value: number): void {
    let digits = 1;
    for (let bound = 10; bound <= value; bound *= 10) digits += 1;
    this.skip(digits);
    for (let back = 1, rest = value; back <= digits; back += 1) {
      // Division and remainder are slow for floating-point operands.
      const quotient = rest < 2 ** 31 ? ((rest | 0) / 10) | 0 : Math.floor(rest / 10);
      this.#buffer[this.#at - back] = 0x30 + (rest - quotient * 10);
      rest = quotient;
    }
  }

  /** Writes `quote(text)`, with a fast path for strings that need no escapes. */
  quoted(text: string): void {
    let plain = 0;
    while (plain < text.length && PLAIN[text.charCodeAt(plain)] === 1) plain += 1;
    if (plain < text.length) this.text(quote(text));
    else {
      this.text('"');
      this.text(text);
      this.text('"');
    }
  }

  base64(source: Uint8Array): void {
    const { buffer, byteOffset, byteLength } = source;
    const text = Buffer.from(buffer, byteOffset, byteLength).toString("base64");
    this.#reserve(text.length);
    this.#at += this.#buffer.write(text, this.#at, "latin1");
  }

  bytes(source: Uint8Array): void {
    this.#reserve(source.length);
    this.#buffer.set(source, this.#at);
    this.#at += source.length;
  }

  /** Returns a view of the written bytes. The writer must not be used afterwards. */
  done(): Buffer {
    return this.#buffer.subarray(0, this.#at);
  }
}
