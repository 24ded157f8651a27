import { isUtf8 } from "node:buffer";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { EXIT } from "../../exit-codes.ts";
import { Failure } from "../failure.ts";

const invalidEncoding = (message: string, next: string): Failure =>
  new Failure(EXIT.failed, "INVALID_ENCODING", message, next);

/**
 * Yields the lines of a script in UTF-8.
 * @param keepsCarriageReturns - only LF ends a line, so that a CR in a string stays part of its value
 * @throws Failure on reaching the first line that is not valid UTF-8
 */
export async function* scriptLines(
  source: NodeJS.ReadableStream,
  { keepsCarriageReturns = false } = {},
): AsyncIterable<string> {
  const input = Readable.from(source, { objectMode: false });
  // Latin-1 maps each byte to one character, so the bytes of a line can be recovered.
  input.setEncoding("latin1");
  const lines = keepsCarriageReturns
    ? splitAtLineFeeds(input)
    : createInterface({ input, crlfDelay: Infinity });
  let number = 0;
  for await (const line of lines) {
    number += 1;
    const bytes = Buffer.from(line, "latin1");
    if (!isUtf8(bytes))
      throw invalidEncoding(
        `line ${number} is not valid UTF-8: statements that end on this line or later were not run`,
        "save the rest of the script as UTF-8, for example with iconv -f WINDOWS-1252 -t UTF-8",
      );
    yield number === 1 ? bytes.toString().replace(/^\uFEFF/, "") : bytes.toString();
  }
}

async function* splitAtLineFeeds(input: NodeJS.ReadableStream): AsyncIterable<string> {
  let pending = "";
  for await (const chunk of input) {
    const [first, ...others] = (chunk as string).split("\n");
    pending += first;
    for (const next of others) {
      yield pending;
      pending = next;
    }
  }
  if (pending !== "") yield pending;
}

/**
 * Checks command-line arguments or terminal input, whose invalid bytes Node.js has replaced by U+FFFD.
 * @throws Failure if one contains that character
 */
export function checkEncoding(texts: readonly (string | undefined)[]): void {
  if (!texts.some((text) => text?.includes("\ufffd"))) return;
  throw invalidEncoding(
    "the input has bytes that are not valid UTF-8, or the character U+FFFD: it was not run",
    "set the terminal's encoding to UTF-8; write U+FFFD itself as an escape, or in a script",
  );
}
