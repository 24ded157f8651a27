import { closeSync, constants, openSync, readSync, writeSync } from "node:fs";
import { removeSpecialFile } from "../../../runtime/node/remove-special-file.ts";
import { codeOf } from "../../../runtime/node/system-error.ts";
import { NEWLINE, PIPE_BYTES, type PipeFiles } from "../../writer/pipe/messages.ts";

/** In the application's thread: the end of a pipe that blocks. */
export class PipeClient {
  isBroken = false;
  readonly #requests: number;
  readonly #responses: number;
  readonly #buffer = Buffer.allocUnsafeSlow(PIPE_BYTES);

  constructor(files: PipeFiles) {
    this.#requests = openEnd(files.requests, constants.O_WRONLY);
    try {
      this.#responses = openEnd(files.responses, constants.O_RDONLY);
    } catch (error) {
      closeSync(this.#requests);
      throw error;
    }
  }

  /** @returns false if the server has closed its end, and has not received the frame */
  send(frame: Buffer): boolean {
    try {
      for (let sent = 0; sent < frame.length && !this.isBroken;)
        sent += writeSync(this.#requests, frame, sent);
    } catch {
      this.isBroken = true;
    }
    return !this.isBroken;
  }

  /** @returns the one response that is due; undefined if the server has closed its end */
  receive(): string | undefined {
    const buffer = this.#buffer;
    const chunks: Buffer[] = [];
    for (let length = this.#read(); length > 0; length = this.#read()) {
      const isLast = buffer[length - 1] === NEWLINE;
      if (isLast && chunks.length === 0) return buffer.toString("utf8", 0, length - 1);
      chunks.push(Buffer.from(buffer.subarray(0, isLast ? length - 1 : length)));
      if (isLast) return Buffer.concat(chunks).toString();
    }
    this.isBroken = true;
    return undefined;
  }

  close(): void {
    this.isBroken = true;
    closeSync(this.#requests);
    closeSync(this.#responses);
  }

  #read(): number {
    for (;;) {
      try {
        return readSync(this.#responses, this.#buffer, 0, PIPE_BYTES, null);
      } catch (error) {
        if (codeOf(error) !== "EINTR") return 0;
      }
    }
  }
}

/** Opening one end waits for the other, which a node that has just died would never open. */
function openEnd(file: string, flags: number): number {
  const both = openSync(file, constants.O_RDWR);
  try {
    return openSync(file, flags);
  } finally {
    closeSync(both);
    removeSpecialFile(file);
  }
}
