/** The messages on the socket of a data directory: JSON after its length in four bytes. */

import type { Socket } from "node:net";
import path from "node:path";
import { canonicalPath } from "../../../runtime/node/canonical-path.js";
import type { Response } from "../../remote/protocol.js";
import { parse, stringify } from "../../values.js";
import type { DriverCall } from "../protocol.js";

const LENGTH_BYTES = 4;

/** Raise it with every change of `DriverCalls`. `Hello` and the response to it never change. */
export const LINK_VERSION = 4;

/** The variable that names the launch to which a process belongs. */
export const LAUNCH_VARIABLE = "NORNIC_LAUNCH";

/** The first message of a client. It is short, so its first byte is 0, unlike that of HTTP. */
export interface Hello {
  readonly version: number;
  readonly pid: number;
  readonly isMainThread: boolean;
  /** From `fileForms`. */
  readonly file: readonly string[];
  /** The launch of `run` to which the process belongs. */
  readonly launch: string | undefined;
}

export interface Welcome {
  /** The node belongs to `run`, which a client must not replace. */
  readonly isSupervised: boolean;
}

export const HELLO_ID = 0;

export type ClientFrame = readonly [id: number, ...DriverCall];
export type NodeFrame = readonly [id: number, response: Response] | "recall" | "probe";

/** The application's path, absolute and relative to the data directory; empty without a named database. */
export function fileForms(paths: {
  readonly dataDir: string;
  readonly file: string | undefined;
}): string[] {
  if (paths.file === undefined) return [];
  const file = canonicalPath(paths.file);
  return [file, path.relative(canonicalPath(paths.dataDir), file)];
}

export function writeFrame(socket: Socket, message: Hello | ClientFrame | NodeFrame): void {
  const text = stringify(message);
  const frame = Buffer.allocUnsafe(LENGTH_BYTES + Buffer.byteLength(text));
  frame.writeUInt32BE(frame.write(text, LENGTH_BYTES));
  socket.write(frame);
}

/** Closes the socket if a message is malformed, or if `onMessage` throws. */
export function readFrames<T>(socket: Socket, onMessage: (message: T) => void): void {
  let chunks: Buffer[] = [];
  let bytes = 0;
  let neededBytes = LENGTH_BYTES;
  socket.on("data", (chunk: Buffer) => {
    chunks.push(chunk);
    bytes += chunk.length;
    try {
      while (bytes >= neededBytes && !socket.destroyed) {
        const data = chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks, bytes);
        const end = LENGTH_BYTES + data.readUInt32BE();
        const isWhole = end <= bytes;
        const rest = isWhole ? data.subarray(end) : data;
        chunks = rest.length > 0 ? [rest] : [];
        bytes = rest.length;
        neededBytes = isWhole ? LENGTH_BYTES : end;
        if (isWhole) onMessage(parse(data.toString("utf8", LENGTH_BYTES, end)) as T);
      }
    } catch {
      socket.destroy();
    }
  });
}
