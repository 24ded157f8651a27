import { TextDecoder } from "node:util";
import { lineEnds, UnreadableText } from "./decoder.js";

const SAVE_AS = 'save the file as UTF-8 (in a spreadsheet: "CSV UTF-8")';

/** The text of a file in UTF-8, or in UTF-16 with its mark. @throws UnreadableText */
export function* decodedText(chunks: Iterable<Uint8Array>): Generator<string> {
  let encoding: string | undefined;
  let decoder = new TextDecoder("utf-8", { fatal: true });
  for (const chunk of chunks) {
    if (encoding === undefined) {
      encoding = encodingOf(chunk);
      decoder = new TextDecoder(encoding, { fatal: true });
    }
    const zero = encoding === "utf-8" ? chunk.indexOf(0) : -1;
    if (zero >= 0) {
      const lines = lineEnds(Buffer.from(chunk).toString("latin1"), 0, zero);
      const reason = `is binary, or in UTF-16 without a byte-order mark: ${SAVE_AS}`;
      throw new UnreadableText(lines, reason);
    }
    yield decoded(decoder, encoding, chunk);
  }
  yield decoded(decoder, encoding ?? "utf-8", undefined);
}

function encodingOf([first, second, third, fourth]: Uint8Array): string {
  const isLittle = first === 0xff && second === 0xfe;
  if (isLittle && third === 0 && fourth === 0)
    throw new UnreadableText(0, `is in UTF-32: ${SAVE_AS}`);
  if (isLittle) return "utf-16le";
  return first === 0xfe && second === 0xff ? "utf-16be" : "utf-8";
}

/** @param chunk - undefined at the end */
function decoded(decoder: TextDecoder, encoding: string, chunk: Uint8Array | undefined): string {
  try {
    return chunk === undefined ? decoder.decode() : decoder.decode(chunk, { stream: true });
  } catch {
    const text = chunk === undefined ? "" : new TextDecoder(encoding).decode(withoutRest(chunk));
    const lines = lineEnds(text, 0, Math.max(0, text.indexOf("\uFFFD")));
    throw new UnreadableText(lines, `is not ${encoding.toUpperCase()} text: ${SAVE_AS}`);
  }
}

/** Without what ends a character that began in the chunk before. */
function withoutRest(chunk: Uint8Array): Uint8Array {
  let from = 0;
  while (from < 3 && ((chunk[from] ?? 0) & 0xc0) === 0x80) from += 1;
  return chunk.subarray(from);
}
