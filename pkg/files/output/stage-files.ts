/**
 * HO-4: a cut waits for the transfer of every closed file, and all output for that cut. So an
 * asynchronous call that makes a large file appear first waits, alone, until the node has staged it.
 */

import fs, { type PathLike, type WriteFileOptions } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { callbackify } from "node:util";
import { OUTPUT_LIMITS } from "./limits.js";
import type { OutputLink } from "./link.js";

const { O_CREAT, O_EXCL, O_NONBLOCK, O_WRONLY, COPYFILE_EXCL } = fs.constants;
const OWNER_WRITES = 0o200;

export function stageLargeFiles(link: OutputLink): void {
  const { open, rename, copyFile, writeFile } = fs.promises;
  const stageOpen = async (fd: number, given: PathLike | undefined): Promise<void> => {
    // The file may have been renamed since it was opened.
    const file = await fs.promises.readlink(`/proc/self/fd/${fd}`).catch(() => absolute(given));
    if (isLargeFile(file)) await link.stage(file, file);
  };

  replace("rename", isLargeFile, async (from: PathLike, to: PathLike) => {
    if (isPath(to)) await link.stage(absolute(from), absolute(to));
    await rename(from, to);
  });

  replace("copyFile", isLargeFile, async (from: PathLike, to: PathLike, mode?: number) => {
    // An open file delays no cut. If it cannot be opened, the copy reports why.
    const flags = O_WRONLY | O_CREAT | O_NONBLOCK | (Number(mode) & COPYFILE_EXCL ? O_EXCL : 0);
    const kept = await fs.promises
      .stat(from)
      .then((source) => open(to, flags, source.mode | OWNER_WRITES))
      .catch(() => undefined);
    if (kept === undefined) return copyFile(from, to, mode);
    await closing(kept, async () => {
      await copyFile(from, to, Number(mode) & ~COPYFILE_EXCL);
      await stageOpen(kept.fd, to);
    });
  });

  replace(
    "writeFile",
    mayWriteMuch,
    async (file: PathLike, data: string, given?: WriteFileOptions) => {
      const options = typeof given === "object" && given !== null ? given : {};
      if (options.signal?.aborted) return writeFile(file, data, given);
      const handle = await open(file, options.flag || "w", options.mode);
      await closing(handle, async () => {
        await writeFile(handle, data, given);
        if (options.flush) await handle.sync();
        await stageOpen(handle.fd, file);
      });
    },
  );

  // It precedes `finish`, from which on the file counts as closed.
  fs.WriteStream.prototype._final = function (this: fs.WriteStream & { fd: number }, callback) {
    if (this.bytesWritten <= OUTPUT_LIMITS.unstagedBytesMax) callback();
    else callbackify(stageOpen)(this.fd, this.path, callback);
  };
}

/** Makes both asynchronous forms of a function call `staged`, for arguments that `applies` selects. */
function replace<Args extends unknown[]>(
  name: "rename" | "copyFile" | "writeFile",
  applies: (first: unknown, second: unknown, isPromised: boolean) => boolean,
  staged: (...args: Args) => Promise<void>,
): void {
  const withCallback = callbackify(staged as () => Promise<void>);
  for (const [module, replacement] of [
    [fs, withCallback],
    [fs.promises, staged],
  ] as const) {
    const apply = (original: () => unknown, self: unknown, args: unknown[]): unknown =>
      Reflect.apply(applies(args[0], args[1], module !== fs) ? replacement : original, self, args);
    Reflect.set(module, name, new Proxy(module[name] as () => unknown, { apply }));
  }
}

async function closing(handle: FileHandle, work: () => Promise<void>): Promise<void> {
  await work().finally(() => handle.close());
}

function isPath(given: unknown): given is PathLike {
  return typeof given === "string" || given instanceof URL || Buffer.isBuffer(given);
}

function absolute(given: PathLike | undefined): string {
  return path.resolve(given instanceof URL ? fileURLToPath(given) : String(given ?? ""));
}

function isLargeFile(given: unknown): boolean {
  try {
    const stats = isPath(given) ? fs.statSync(given, { throwIfNoEntry: false }) : undefined;
    return stats?.isFile() === true && stats.size > OUTPUT_LIMITS.unstagedBytesMax;
  } catch {
    return false;
  }
}

/** Only the form with a promise takes an iterable or a stream, whose size is unknown. */
function mayWriteMuch(file: unknown, data: unknown, isPromised: boolean): boolean {
  if (!isPath(file)) return false;
  if (typeof data === "string") return data.length > OUTPUT_LIMITS.unstagedBytesMax;
  if (ArrayBuffer.isView(data)) return data.byteLength > OUTPUT_LIMITS.unstagedBytesMax;
  return isPromised && (Symbol.asyncIterator in Object(data) || Symbol.iterator in Object(data));
}
