/** The link by which a thread of the instance asks its node to release output: lines of JSON. */

import { constants } from "node:fs";

/** Set in an instance that holds output, to the launch's token, a space and the links' socket. */
export const OUTPUT_VARIABLE = "NORNIC_OUTPUT_LINK";

/**
 * While the preload writes a file only at its end, it holds a second descriptor with these flags,
 * which no program uses. `O_APPEND` on the first would change what the application's own writes do.
 */
export const SEQUENTIAL_FLAGS = constants.O_RDONLY | constants.O_APPEND;

/** HO-5: what a thread holds. Sockets are named by their inodes, which no namespace changes. */
export interface Claim {
  /** The socket of its link, by which its process is recognized. */
  readonly link: number;
  /** Set if the hooks do not work, to the version of Node.js. */
  readonly unheldOn?: string | undefined;
  /** It is about to have a listener, which a later claim names. */
  readonly isAboutToListen: boolean;
  readonly inspectorPort: number;
  /** A new listener. */
  readonly listener?: number | undefined;
}

export type ThreadMessage =
  | readonly [kind: "hello", token: string]
  | readonly [kind: "claim", claim: Claim]
  /** The thread has opened or written this large file in place. */
  | readonly [kind: "edited", file: string]
  /** Tickets increase, so the response to one also decides all earlier ones. */
  | readonly [kind: "barrier", ticket: number]
  /** The file is about to appear at its destination, which need not be listed. */
  | readonly [kind: "stage", id: number, file: string, destination: string];

export type NodeMessage =
  | readonly [kind: "barrier", ticket: number, failure: string | null]
  | readonly [kind: "stage", id: number]
  /** The thread closes every connection, without its held output. */
  | readonly [kind: "reset", cause: string];

export function encodeLine(message: ThreadMessage | NodeMessage): string {
  return `${JSON.stringify(message)}\n`;
}

/** @returns a function that takes the received text in pieces of any size */
export function lineDecoder<T>(onMessage: (message: T) => void): (text: string) => void {
  let rest = "";
  return (text) => {
    const lines = (rest + text).split("\n");
    rest = lines.pop() as string;
    for (const line of lines) onMessage(JSON.parse(line) as T);
  };
}
