const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const SHORT_STRING_BYTES = 256;

/** Wraps the bytes in a `Buffer` that shares their memory, without copying. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Uninitialized memory that belongs to no pool, so that it can be transferred to a thread. */
export function allocateBytes(length: number): Uint8Array {
  return new Uint8Array(Buffer.allocUnsafeSlow(length).buffer, 0, length);
}

/** The offset of the quote that closes a JSON string; at least `json.length` if there is none. */
export function closingQuote(json: Uint8Array, opening: number): number {
  let at = opening + 1;
  for (;;) {
    // The loop is faster for a short string, or one with many quotes, and the search for a long one.
    const end = Math.min(json.length, at + SHORT_STRING_BYTES);
    while (at < end && json[at] !== QUOTE) at += json[at] === BACKSLASH ? 2 : 1;
    if (at < end || at >= json.length) return at;
    const quote = asBuffer(json).indexOf(QUOTE, at);
    if (quote < 0) return json.length;
    let backslashes = 0;
    while (quote - backslashes > at && json[quote - backslashes - 1] === BACKSLASH)
      backslashes += 1;
    if (backslashes % 2 === 0) return quote;
    at = quote + 1;
  }
}
