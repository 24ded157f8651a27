const QUOTE = 0x22;
const BACKSLASH = 0x5c;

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
  while (at < json.length && json[at] !== QUOTE) at += json[at] === BACKSLASH ? 2 : 1;
  return at;
}
