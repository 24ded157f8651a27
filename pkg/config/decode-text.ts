import { isUtf8 } from "node:buffer";

/**
 * Decodes UTF-8, and normalizes line endings.
 * @throws RangeError for other encodings; its message completes the sentence "the file …"
 */
export function decodeText(bytes: Uint8Array): string {
  // ASCII text in UTF-16 is also valid UTF-8, with NUL bytes.
  if (!isUtf8(bytes) || bytes.includes(0))
    throw new RangeError("is not UTF-8 text; save it as UTF-8");
  return new TextDecoder().decode(bytes).replace(/\r\n?/g, "\n");
}
