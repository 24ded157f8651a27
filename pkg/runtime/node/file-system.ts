import {
  existsSync,
  fstatSync,
  ftruncateSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  readSync,
  renameSync,
  statSync,
  unlinkSync,
  writeSync,
} from "node:fs";
import { dirname, resolve } from "node:path";
import type { File, FileSystem } from "../file-system.ts";
import { countWrite } from "./bulk-writes.ts";
import { takeFileLock } from "./file-lock.ts";
import { syncDirectory } from "./sync-path.ts";
import { SyncedDescriptor } from "./synced-descriptor.ts";
import { hasCode, systemError } from "./system-error.ts";
import { freeBytes } from "./volume.ts";

const FLAGS = { read: "r", write: "r+", create: "wx+" } as const;

/**
 * The real file system. Reads and writes are synchronous and use the page cache; syncs run in
 * other threads, so that they do not block the event loop.
 */
export function nodeFileSystem(): FileSystem {
  return {
    open: (path, mode) => new NodeFile(path, mode),
    makeDirectory,
    list: (path) => readdirSync(path).sort(),
    exists: (path) => existsSync(path),
    rename: (from, to) => renameSync(from, to),
    remove: (path) => unlinkSync(path),
    syncDirectory,
    freeBytes,
    volumeOf: (path) => statSync(path).dev,
    lock: takeFileLock,
  };
}

/**
 * Syncs every parent, even if the directory exists: a process killed between mkdir and fsync may
 * have left its entry only in the page cache. Parents without access permission are skipped.
 */
async function makeDirectory(path: string): Promise<void> {
  makeDirectoryTree(resolve(path));
  for (let child = resolve(path); child !== dirname(child); child = dirname(child)) {
    await syncDirectory(dirname(child)).catch((error: unknown) => {
      if (!hasCode(error, "EACCES") && !hasCode(error, "EPERM")) throw error;
    });
  }
}

/** Creates one level at a time, because recursive `mkdir` reports `ENOENT` for every cause. */
function makeDirectoryTree(path: string): void {
  if (dirname(path) !== path) makeDirectoryTree(dirname(path));
  const found = statSync(path, { throwIfNoEntry: false });
  if (found?.isDirectory()) return;
  if (found !== undefined) throw systemError("ENOTDIR", `${path} is a file, not a directory`);
  if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()) {
    const target = readlinkSync(path);
    const message = `${path} is a link to ${target}, which does not exist; is its volume mounted?`;
    throw systemError("ENOENT", message);
  }
  try {
    mkdirSync(path, { mode: 0o700 });
  } catch (error) {
    if (!hasCode(error, "EEXIST")) throw error;
  }
}

class NodeFile implements File {
  readonly path: string;
  readonly #descriptor: SyncedDescriptor;

  constructor(path: string, mode: keyof typeof FLAGS) {
    this.path = path;
    this.#descriptor = new SyncedDescriptor(
      path,
      FLAGS[mode],
      mode === "read" ? undefined : FLAGS.write,
    );
  }

  sizeBytes(): number {
    return fstatSync(this.#open()).size;
  }

  read(target: Uint8Array, position: number): number {
    const fd = this.#open();
    let done = 0;
    while (done < target.length) {
      const count = readSync(fd, target, done, target.length - done, position + done);
      if (count === 0) break;
      done += count;
    }
    return done;
  }

  write(source: Uint8Array, position: number): void {
    const fd = this.#open();
    let done = 0;
    while (done < source.length) {
      const count = writeSync(fd, source, done, source.length - done, position + done);
      if (count === 0) throw systemError("EIO", `write: no bytes were written, '${this.path}'`);
      done += count;
    }
    countWrite(done);
  }

  truncate(sizeBytes: number): void {
    ftruncateSync(this.#open(), sizeBytes);
  }

  async sync(): Promise<void> {
    this.#open();
    await this.#descriptor.sync("fdatasync");
  }

  close(): void {
    this.#descriptor.close();
  }

  #open(): number {
    if (this.#descriptor.isClosed) throw systemError("EBADF", `the file is closed, '${this.path}'`);
    return this.#descriptor.fd;
  }
}
