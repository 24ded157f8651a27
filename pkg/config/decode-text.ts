const SAVE_AS = "save it as UTF-8 text";

/**
 * Decodes UTF-8, or UTF-16 with a byte-order mark, and normalizes line endings.
 * @throws RangeError for other encodings; its message completes the sentence "the file …"
 */
export function decodeText(bytes: Uint8Array): string {
  const [first, second, third, fourth] = bytes;
  const little = first === 0xff && second === 0xfe;
  const big = first === 0xfe && second === 0xff;
  if (little && third === 0 && fourth === 0) throw new RangeError(`is in UTF-32; ${SAVE_AS}`);
  if (!little && !big && bytes.includes(0)) {
    throw new RangeError(`is binary, or in UTF-16 without a byte-order mark; ${SAVE_AS}`);
  }
  const encoding = little ? "utf-16le" : big ? "utf-16be" : "utf-8";
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
    return text.replace(/\r\n?/g, "\n");
  } catch {
    throw new RangeError(`is not valid ${encoding.toUpperCase()}; ${SAVE_AS}`);
  }
}
