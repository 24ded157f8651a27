/**
 * Unix domain sockets that clients find by a path of any length, on any volume. If the socket cannot
 * be at that path, it is in a private temporary directory, and a file beside the path names it.
 */

import {
  chmodSync,
  closeSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmdirSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { connect, createServer, type OnReadOpts, type Socket } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { messageOf } from "../../base/message-of.ts";
import { canonicalPath } from "./canonical-path.ts";
import { removeSpecialFile } from "./remove-special-file.ts";
import { codeOf, systemError } from "./system-error.ts";

/** The limit of `sun_path` on macOS. Node.js truncates a longer path without an error. */
const PATH_BYTES_MAX = 103;

export interface LocalListener {
  /** Removes the socket at once. Its connections stay open. */
  close(): void;
}

/** The record of a socket in a temporary directory. */
interface Relocation {
  /** The path for which it stands, so that a copy of the record is ignored. */
  readonly file: string;
  readonly socket: string;
  /** The directory's owner. After a reboot, any user can create one of that name. */
  readonly uid: number;
}

const recordOf = (file: string): string => `${file}.address`;
const canonical = (file: string): string =>
  path.join(canonicalPath(path.resolve(file, "..")), path.basename(file));

/** Replaces a socket that a crash has left, so the caller must hold the lock of its directory. */
export async function listenLocal(
  file: string,
  onConnection: (socket: Socket) => void,
): Promise<LocalListener> {
  mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
  removeRelocation(file);
  let failure: unknown;
  try {
    return await listenAt(file, onConnection);
  } catch (error) {
    failure = error;
  }
  const causes = [messageOf(failure)];
  // TMPDIR may be too long, or on the same volume.
  for (const parent of new Set([path.resolve(tmpdir()), "/tmp"])) {
    try {
      return await listenRelocated(file, parent, onConnection);
    } catch (error) {
      causes.push(messageOf(error));
    }
  }
  throw systemError(
    codeOf(failure) ?? "EIO",
    `neither ${path.dirname(file)} nor a temporary directory can hold a socket (${causes.join("; ")}): set NORNICDB_DATA_DIR or TMPDIR to a writable directory on a local volume`,
    failure,
  );
}

/** @throws Error with code `ENOENT` or `ECONNREFUSED` if no process listens */
export async function connectLocal(file: string): Promise<Socket> {
  const socket = dialLocal(file);
  await new Promise((resolve, reject) => socket.on("error", reject).once("connect", resolve));
  return socket;
}

/** The system connects a Unix socket within this call. Only its events come later. */
export function dialLocal(file: string, onread?: OnReadOpts): Socket {
  const address = addressOf(relocatedSocket(file) ?? file);
  try {
    return connect({ path: address.name, ...(onread && { onread }) });
  } finally {
    address.release();
  }
}

async function listenAt(
  file: string,
  onConnection: (socket: Socket) => void,
): Promise<LocalListener> {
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
    restrictToOwner(file);
    return { close };
  } catch (error) {
    close();
    throw error;
  }
}

/** Some shared volumes refuse `chmod` on a socket, which a private directory protects as well. */
function restrictToOwner(file: string): void {
  try {
    chmodSync(file, 0o600);
  } catch (error) {
    if ((statSync(path.dirname(file)).mode & 0o077) !== 0) throw error;
  }
}

async function listenRelocated(
  file: string,
  parent: string,
  onConnection: (socket: Socket) => void,
): Promise<LocalListener> {
  const directory = mkdtempSync(path.join(parent, "nornic-socket-"));
  const socket = path.join(directory, "socket");
  let listener: LocalListener | undefined;
  const close = (): void => {
    listener?.close();
    if (relocatedSocket(file) === socket) attempt(() => removeSpecialFile(recordOf(file)));
    attempt(() => rmdirSync(directory));
  };
  try {
    listener = await listenAt(socket, onConnection);
    const record: Relocation = { file: canonical(file), socket, uid: statSync(directory).uid };
    writeFileSync(recordOf(file), JSON.stringify(record), { mode: 0o600 });
    return { close };
  } catch (error) {
    close();
    throw error;
  }
}

function relocatedSocket(file: string): string | undefined {
  return attempt(() => {
    const record = JSON.parse(readFileSync(recordOf(file), "utf8")) as Relocation;
    const isOwn = record.file === canonical(file);
    return isOwn && lstatSync(path.dirname(record.socket)).uid === record.uid
      ? record.socket
      : undefined;
  });
}

function removeRelocation(file: string): void {
  const socket = relocatedSocket(file);
  if (socket !== undefined) {
    attempt(() => removeSpecialFile(socket));
    attempt(() => rmdirSync(path.dirname(socket)));
  }
  removeSpecialFile(recordOf(file));
}

/** On Linux, a long path keeps its socket, which other containers and units then reach too. */
function addressOf(file: string): { readonly name: string; release(): void } {
  if (Buffer.byteLength(file) <= PATH_BYTES_MAX) return { name: file, release: () => {} };
  // No process can listen there.
  if (process.platform !== "linux") throw systemError("ENOENT", `${file} is too long for a socket`);
  let directory: number | undefined = openSync(path.dirname(file), "r");
  return {
    name: `/proc/self/fd/${directory}/${path.basename(file)}`,
    release() {
      if (directory !== undefined) closeSync(directory);
      directory = undefined;
    },
  };
}

function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
