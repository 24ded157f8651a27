import { TextDecoder } from "node:util";
import { countLineEndings } from "./decoder.ts";
import { EncodingError } from "./errors.ts";

const SAVE_AS = 'save the file as UTF-8 (in a spreadsheet: "CSV UTF-8")';

export interface TextOptions {
  /** A label of the WHATWG Encoding Standard. */
  readonly encoding?: string | undefined;
  /** The advice in the message of an `EncodingError`. */
  readonly remedy?: string | undefined;
}

/**
 * Decodes a file, by default from UTF-8.
 * @throws EncodingError for invalid bytes and for NUL; nothing is replaced by U+FFFD
 */
export function* decodeFileText(
  chunks: Iterable<Uint8Array>,
  { encoding = "utf-8", remedy = SAVE_AS }: TextOptions = {},
): Generator<string> {
  const decoder = new TextDecoder(encoding, { fatal: true });
  const refuse = (text: string, at: number): never => {
    const reason = `is not ${decoder.encoding.toUpperCase()} text: ${remedy}`;
    throw new EncodingError(countLineEndings(text, 0, Math.max(0, at)), reason);
  };
  const decode = (chunk: Uint8Array, stream: boolean): string => {
    try {
      return decoder.decode(chunk, { stream });
    } catch {
      const text = new TextDecoder(encoding).decode(skipContinuationBytes(chunk));
      return refuse(text, text.indexOf("\uFFFD"));
    }
  };
  let isFirst = true;
  for (const chunk of chunks) {
    const text = decode(chunk, true);
    // U+FFFE is a byte-order mark that was read in the wrong order.
    const at = isFirst && text.startsWith("\uFFFE") ? 0 : text.indexOf("\0");
    isFirst = false;
    yield at < 0 ? text : refuse(text, at);
  }
  yield decode(new Uint8Array(), false);
}

/** Drops the rest of a UTF-8 character that started in the previous chunk. */
function skipContinuationBytes(chunk: Uint8Array): Uint8Array {
  let from = 0;
  while (from < 3 && ((chunk[from] ?? 0) & 0xc0) === 0x80) from += 1;
  return chunk.subarray(from);
}
