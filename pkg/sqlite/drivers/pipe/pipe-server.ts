import { constants, openSync } from "node:fs";
import { Socket } from "node:net";
import type { StatementRequest, StatementResponse } from "../../gate/protocol.js";
import { decodeRequest, encodeResponse, NEWLINE, type PipeFiles } from "./messages.js";

/** Neither end ever blocks, so a client that is suspended or has died cannot hold the writer up. */
const FLAGS = constants.O_RDWR | constants.O_NONBLOCK;

/** In the writer's thread: serves the pipes of the application's threads. */
export function pipeHandlers(run: (request: StatementRequest) => StatementResponse) {
  const open = new Map<string, readonly Socket[]>();
  const closePipe = ({ requests }: PipeFiles): void => {
    for (const socket of open.get(requests) ?? []) socket.destroy();
    open.delete(requests);
  };
  const openPipe = (files: PipeFiles): void => {
    const close = (): void => closePipe(files);
    const output = new Socket({
      fd: openSync(files.responses, FLAGS),
      readable: false,
      writable: true,
    });
    open.set(files.requests, [output.on("error", close)]);
    const input = new Socket({
      fd: openSync(files.requests, FLAGS),
      readable: true,
      writable: false,
    });
    open.set(files.requests, [output, input.on("error", close)]);
    let chunks: Buffer[] = [];
    input.on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      if (chunk.at(-1) !== NEWLINE) return;
      const line = chunks.length === 1 ? chunk : Buffer.concat(chunks);
      chunks = [];
      try {
        output.write(encodeResponse(run(decodeRequest(line.toString("utf8", 0, line.length - 1)))));
      } catch {
        close();
      }
    });
  };
  return { openPipe, closePipe };
}
