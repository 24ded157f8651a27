import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { TextDecoder } from "node:util";
import { EXIT } from "../../exit-codes.js";
import { Failure } from "../failure.js";

/** Node.js decodes invalid bytes to this character, but valid input may also contain it. */
const REPLACEMENT = "\ufffd";

const invalidEncoding = (message: string, next: string): Failure =>
  new Failure(EXIT.failed, "INVALID_ENCODING", message, next);

/**
 * Yields the lines of a script in UTF-8, or in UTF-16 with a byte-order mark.
 * @param keepsCarriageReturns - only LF ends a line, so that a CR in a string stays part of its value
 * @throws Failure on reaching the first line that is not valid UTF-8
 */
export async function* scriptLines(
  source: NodeJS.ReadableStream,
  { keepsCarriageReturns = false } = {},
): AsyncIterable<string> {
  const input = Readable.from(asUtf8(source), { objectMode: false });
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
        "convert the rest of the script, for example with iconv -f WINDOWS-1252 -t UTF-8",
      );
    yield number === 1 ? bytes.toString().replace(/^\uFEFF/, "") : bytes.toString();
  }
}

const UTF_16_MARKS: Readonly<Record<string, string>> = { fffe: "utf-16le", feff: "utf-16be" };

async function* asUtf8(source: NodeJS.ReadableStream): AsyncIterable<Buffer> {
  let decoder: TextDecoder | null | undefined;
  const decode = (chunk?: Buffer): Buffer => {
    try {
      return Buffer.from(decoder?.decode(chunk, { stream: chunk !== undefined }) ?? "");
    } catch {
      throw invalidEncoding(
        "the script is not valid UTF-16: its rest was not run",
        "save it as UTF-8",
      );
    }
  };
  for await (const chunk of source as AsyncIterable<Buffer>) {
    const encoding = decoder === undefined && UTF_16_MARKS[chunk.toString("hex", 0, 2)];
    decoder ??= encoding ? new TextDecoder(encoding, { fatal: true }) : null;
    yield decoder === null ? chunk : decode(chunk);
  }
  yield decode();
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

/** @throws Failure if a command-line argument was not valid UTF-8. Only Linux exposes the original bytes. */
export function checkArguments(texts: readonly (string | undefined)[]): void {
  if (process.platform !== "linux" || !texts.some((text) => text?.includes(REPLACEMENT))) return;
  if (isUtf8(readFileSync("/proc/self/cmdline"))) return;
  throw invalidEncoding(
    "a command-line argument is not valid UTF-8: nothing was run",
    "convert it, for example with iconv -f WINDOWS-1252 -t UTF-8",
  );
}

/**
 * Watches terminal input for invalid UTF-8. Call it before readline starts reading the stream.
 * @returns a function that checks a statement. It throws Failure if invalid bytes were seen and the
 * statement contains a replacement character.
 */
export function watchEncoding(input: NodeJS.ReadableStream): (statement: string) => void {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  let hasSeenInvalid = false;
  input.on("data", (chunk: Buffer | string) => {
    try {
      if (typeof chunk !== "string") decoder.decode(chunk, { stream: true });
    } catch {
      hasSeenInvalid = true;
    }
  });
  return (statement) => {
    if (!hasSeenInvalid || !statement.includes(REPLACEMENT)) return;
    throw invalidEncoding(
      "the terminal sent bytes that are not valid UTF-8: the statement was not run",
      "set the terminal's encoding to UTF-8",
    );
  };
}
