/** Unix domain sockets at a path of any length. */

import { chmodSync, closeSync, mkdirSync, openSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import path from "node:path";
import { removeSpecialFile } from "./remove-special-file.js";
import { systemError } from "./system-error.js";

/** The limit of `sun_path` on macOS. Node.js truncates a longer path without an error. */
const PATH_BYTES_MAX = 103;

export interface LocalListener {
  /** Removes the socket at once. Its connections stay open. */
  close(): void;
}

/** Replaces a socket that a crash has left, so the caller must hold the lock of its directory. */
export async function listenLocal(
  file: string,
  onConnection: (socket: Socket) => void,
): Promise<LocalListener> {
  mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
  removeSpecialFile(file);
  const address = addressOf(file);
  const server = createServer(onConnection);
  const close = (): void => {
    if (server.listening) server.close();
    address.release();
  };
  try {
    await new Promise<void>((resolve, reject) =>
      // The error listener stays: a failed `accept` must not end the process.
      server.on("error", reject).listen({ path: address.name, exclusive: true }, resolve),
    );
    chmodSync(file, 0o600);
    return { close };
  } catch (error) {
    close();
    throw error;
  }
}

/** @throws Error with code `ENOENT` or `ECONNREFUSED` if no process listens */
export async function connectLocal(file: string): Promise<Socket> {
  const address = addressOf(file);
  try {
    const socket = connect(address.name);
    await new Promise((resolve, reject) => socket.on("error", reject).once("connect", resolve));
    return socket;
  } finally {
    address.release();
  }
}

function addressOf(file: string): { readonly name: string; release(): void } {
  if (Buffer.byteLength(file) <= PATH_BYTES_MAX) return { name: file, release: () => {} };
  if (process.platform !== "linux")
    throw systemError("ENAMETOOLONG", `${file} is too long for a socket: use a shorter directory`);
  let directory: number | undefined = openSync(path.dirname(file), "r");
  return {
    name: `/proc/self/fd/${directory}/${path.basename(file)}`,
    release() {
      if (directory !== undefined) closeSync(directory);
      directory = undefined;
    },
  };
}
