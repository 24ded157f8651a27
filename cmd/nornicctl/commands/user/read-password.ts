import { isUtf8 } from "node:buffer";
import { createReadStream } from "node:fs";
import { createInterface } from "node:readline";
import { messageOf } from "../../../../pkg/base/message-of.ts";
import { type Failure, usageError } from "../../failure.ts";
import type { Io } from "../../io.ts";

/** Far above the longest password, so that a wrong file is not read to its end. */
const INPUT_BYTES_MAX = 64 * 1024;
const SOURCES = "type it at the prompt, pipe it to standard input, or pass --password-file FILE";

/**
 * Reads a new password from a file, a prompt or standard input. It is never an argument, which the
 * process list and the shell's history would show.
 */
export async function readPassword(file: string | undefined, io: Io): Promise<string> {
  if (file !== undefined && file !== "-") return readLine(createReadStream(file), file);
  const { input } = io;
  if (input === undefined) throw usage("no password was given");
  return "isTTY" in input && input.isTTY ? prompt(input, io) : readLine(input, "standard input");
}

async function readLine(input: NodeJS.ReadableStream, source: string): Promise<string> {
  let bytes = Buffer.alloc(0);
  try {
    for await (const chunk of input) {
      bytes = Buffer.concat([bytes, Buffer.from(chunk)]);
      if (bytes.length > INPUT_BYTES_MAX) break;
    }
  } catch (error) {
    throw usage(`${source} cannot be read: ${messageOf(error)}`);
  }
  if (bytes.length > INPUT_BYTES_MAX) throw usage(`${source} is too long for a password`);
  if (!isUtf8(bytes)) throw usage(`${source} is not UTF-8`);
  const password = bytes.toString("utf8").replace(/^\ufeff|\r?\n$/g, "");
  if (password === "") throw usage(`${source} holds no password`);
  if (/[\r\n]/.test(password)) throw usage(`${source} must hold only the password, on one line`);
  return password;
}

async function prompt(input: NodeJS.ReadableStream, io: Io): Promise<string> {
  // Without an output stream, readline edits the line but echoes nothing.
  const terminal = createInterface({ input, terminal: true, historySize: 0 });
  const lines = terminal[Symbol.asyncIterator]();
  const ask = async (question: string): Promise<string> => {
    io.err(question);
    const { done, value } = await lines.next();
    io.err("\n");
    if (done) throw usage("no password was typed");
    return value;
  };
  try {
    const password = await ask("New password: ");
    if (password !== (await ask("Repeat it: "))) throw usage("the passwords differ");
    return password;
  } finally {
    terminal.close();
  }
}

const usage = (problem: string): Failure => usageError(`${problem}; nothing was changed`, SOURCES);
