import { constants, openSync } from "node:fs";
import { Socket } from "node:net";
import { splitFrames } from "../../format/frames.ts";
import type { PipeFiles } from "./messages.ts";

/** Neither end ever blocks, so a client that is suspended or has died cannot hold its server up. */
const FLAGS = constants.O_RDWR | constants.O_NONBLOCK;

export type OnRequest = (request: Buffer, respond: (line: string) => void) => void;

/**
 * Serves a pipe until the returned function is called, or `onRequest` throws. The calling thread must not
 * have the option `trackUnmanagedFds`, because the sockets close the descriptors.
 */
export function servePipe(files: PipeFiles, onRequest: OnRequest): () => void {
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
    const input = open(files.requests, true).once("close", close);
    splitFrames(input, (request) => onRequest(request, respond));
    return close;
  } catch (error) {
    close();
    throw error;
  }
}
