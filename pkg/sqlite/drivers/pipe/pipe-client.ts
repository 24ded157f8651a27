import { closeSync, constants, openSync, readSync, writeSync } from "node:fs";
import { messageOf } from "../../../base/message-of.js";
import { removeSpecialFile } from "../../../runtime/node/remove-special-file.js";
import { codeOf } from "../../../runtime/node/system-error.js";
import {
  lostResponse,
  lostTransaction,
  type StatementRequest,
  type StatementResponse,
} from "../../gate/protocol.js";
import { decodeResponse, encodeRequest, NEWLINE, PIPE_BYTES, type PipeFiles } from "./messages.js";

/** In the application's thread: sends one statement at a time, and blocks until its response. */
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

  /** If the writer has closed its end, the response says that the transaction is lost. */
  call(request: StatementRequest): StatementResponse {
    const bytes = Buffer.from(encodeRequest(request));
    let cause = "its node has stopped";
    try {
      for (let sent = 0; sent < bytes.length; ) sent += writeSync(this.#requests, bytes, sent);
      const response = this.#receive();
      if (response !== undefined) return response;
    } catch (error) {
      if (codeOf(error) !== "EPIPE") cause = messageOf(error);
    }
    this.isBroken = true;
    return lostResponse(lostTransaction(cause));
  }

  close(): void {
    closeSync(this.#requests);
    closeSync(this.#responses);
  }

  #receive(): StatementResponse | undefined {
    const buffer = this.#buffer;
    const chunks: Buffer[] = [];
    for (let length = this.#read(); length > 0; length = this.#read()) {
      const isLast = buffer[length - 1] === NEWLINE;
      if (isLast && chunks.length === 0)
        return decodeResponse(buffer.toString("utf8", 0, length - 1));
      chunks.push(Buffer.from(buffer.subarray(0, isLast ? length - 1 : length)));
      if (isLast) return decodeResponse(Buffer.concat(chunks).toString());
    }
    return undefined;
  }

  #read(): number {
    for (;;) {
      try {
        return readSync(this.#responses, this.#buffer, 0, PIPE_BYTES, null);
      } catch (error) {
        if (codeOf(error) !== "EINTR") throw error;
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
