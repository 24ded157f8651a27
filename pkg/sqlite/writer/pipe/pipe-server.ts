import { constants, openSync } from "node:fs";
import { Socket } from "node:net";
import { NEWLINE, type PipeFiles } from "./messages.js";

/** Neither end ever blocks, so a client that is suspended or has died cannot hold its server up. */
const FLAGS = constants.O_RDWR | constants.O_NONBLOCK;

export type OnLine = (line: string, respond: (line: string) => void) => void;

/**
 * Serves a pipe until the returned function is called, or `onLine` throws. The calling thread must not
 * have the option `trackUnmanagedFds`, because the sockets close the descriptors.
 */
export function servePipe(files: PipeFiles, onLine: OnLine): () => void {
  const sockets: Socket[] = [];
  const close = (): void => {
    for (const socket of sockets) socket.destroy();
  };
  const open = (file: string, readable: boolean): Socket => {
    const socket = new Socket({ fd: openSync(file, FLAGS), readable, writable: !readable });
    sockets.push(socket);
    return socket.on("error", close);
  };
  try {
    const output = open(files.responses, false);
    const respond = (line: string): void => void output.write(`${line}\n`);
    let chunks: Buffer[] = [];
    open(files.requests, true).on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      if (chunk.at(-1) !== NEWLINE) return;
      const bytes = chunks.length === 1 ? chunk : Buffer.concat(chunks);
      chunks = [];
      try {
        for (const line of bytes.toString("utf8", 0, bytes.length - 1).split("\n"))
          onLine(line, respond);
      } catch {
        close();
      }
    });
    return close;
  } catch (error) {
    close();
    throw error;
  }
}
