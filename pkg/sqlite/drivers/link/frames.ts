/** The messages on the socket of a data directory. */

import type { Socket } from "node:net";
import path from "node:path";
import { canonicalPath } from "../../../runtime/node/canonical-path.ts";
import { splitFrames, toFrame } from "../../format/frames.ts";
import type { Response } from "../../remote/protocol.ts";
import { pack, stringify, unpack } from "../../values.ts";
import type { DriverCall } from "../protocol.ts";

/** Raise it with every change of `DriverCalls`. `Hello` and the response to it never change. */
export const LINK_VERSION = 5;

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
  // A node of any release must understand `Hello`.
  socket.write(toFrame(Array.isArray(message) ? pack(message) : stringify(message)));
}

/** Closes the socket if a message is malformed, or if `onMessage` throws. */
export function readFrames<T>(socket: Socket, onMessage: (message: T) => void): void {
  splitFrames(socket, (message) => onMessage(unpack(message) as T));
}
