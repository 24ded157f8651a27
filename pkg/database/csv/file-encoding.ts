import { TextDecoder } from "node:util";
import { countLineEndings } from "./decoder.js";
import { EncodingError } from "./errors.js";

const SAVE_AS = 'save the file as UTF-8 (in a spreadsheet: "CSV UTF-8")';

export interface TextOptions {
  /** A label of the WHATWG Encoding Standard. A byte-order mark overrides it. */
  readonly encoding?: string | undefined;
  /** The advice in the message of an `EncodingError`. */
  readonly remedy?: string | undefined;
}

/**
 * Decodes a file, by default from UTF-8, or from UTF-16 with a byte-order mark.
 * @throws EncodingError for invalid bytes; nothing is replaced by U+FFFD
 */
export function* decodeFileText(
  chunks: Iterable<Uint8Array>,
  { encoding: given = "utf-8", remedy = SAVE_AS }: TextOptions = {},
): Generator<string> {
  let encoding: string | undefined;
  let decoder = new TextDecoder("utf-8", { fatal: true });
  for (const chunk of chunks) {
    if (encoding === undefined) {
      decoder = new TextDecoder(markedEncoding(chunk) ?? given, { fatal: true });
      encoding = decoder.encoding;
    }
    const zero = encoding.startsWith("utf-16") ? -1 : chunk.indexOf(0);
    if (zero >= 0) {
      const lines = countLineEndings(Buffer.from(chunk).toString("latin1"), 0, zero);
      const reason = `is binary, or in UTF-16 without a byte-order mark: ${remedy}`;
      throw new EncodingError(lines, reason);
    }
    yield decodeChunk(decoder, chunk, remedy);
  }
  yield decodeChunk(decoder, undefined, remedy);
}

export function markedEncoding([first, second, third, fourth]: Uint8Array): string | undefined {
  const isLittleEndian = first === 0xff && second === 0xfe;
  if (isLittleEndian && third === 0 && fourth === 0)
    throw new EncodingError(0, `is in UTF-32: ${SAVE_AS}`);
  if (isLittleEndian) return "utf-16le";
  if (first === 0xef && second === 0xbb && third === 0xbf) return "utf-8";
  return first === 0xfe && second === 0xff ? "utf-16be" : undefined;
}

/**
 * Decodes one chunk of bytes.
 * @param chunk - undefined at the end of the file, to flush the decoder
 * @throws EncodingError for invalid bytes
 */
function decodeChunk(decoder: TextDecoder, chunk: Uint8Array | undefined, remedy: string): string {
  const { encoding } = decoder;
  try {
    return chunk === undefined ? decoder.decode() : decoder.decode(chunk, { stream: true });
  } catch {
    const text =
      chunk === undefined ? "" : new TextDecoder(encoding).decode(skipContinuationBytes(chunk));
    const lines = countLineEndings(text, 0, Math.max(0, text.indexOf("\uFFFD")));
    throw new EncodingError(lines, `is not ${encoding.toUpperCase()} text: ${remedy}`);
  }
}

/** Drops the rest of a UTF-8 character that started in the previous chunk. */
function skipContinuationBytes(chunk: Uint8Array): Uint8Array {
  let from = 0;
  while (from < 3 && ((chunk[from] ?? 0) & 0xc0) === 0x80) from += 1;
  return chunk.subarray(from);
}
