/**
 * HO-4: an asynchronous call that makes a large file appear waits for the transfer itself, so that
 * other output need not. It writes at the pace of the log, and ends when the node has staged the
 * file, which spares later cuts its reading.
 */

import fs, { type PathLike, type WriteFileOptions } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { callbackify, promisify } from "node:util";
import { isReplicated } from "../unlisted/guard-calls.ts";
import { OUTPUT_LIMITS } from "./limits.ts";
import type { OutputLink } from "./link.ts";
import { PacedFile } from "./paced-file.ts";

type Data = string | NodeJS.ArrayBufferView;
type Chunks = Iterable<Data> | AsyncIterable<Data>;
type Callback = (error?: Error | null) => void;
type FileStream = fs.WriteStream & { readonly fd: number };

const { COPYFILE_EXCL, COPYFILE_FICLONE_FORCE } = fs.constants;

/** @param link - undefined if no output is held */
export function paceLargeWrites(link: OutputLink | undefined): void {
  paceCalls(link);
  paceStreams(link);
}

function paceCalls(link: OutputLink | undefined): void {
  const { open, rename, copyFile, writeFile, rm, stat } = fs.promises;
  const writeAll = async (
    handle: FileHandle,
    given: PathLike,
    chunks: Chunks,
    { encoding, signal, flush }: Exclude<WriteFileOptions, string | null> = {},
  ): Promise<void> => {
    using file = new PacedFile(link, handle.fd);
    for await (const chunk of chunks) {
      const bytes = ArrayBuffer.isView(chunk)
        ? new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength)
        : Buffer.from(chunk, encoding ?? "utf8");
      await file.write(bytes, (piece) => writeFile(handle, piece, { signal }));
    }
    if (flush) await handle.sync();
    await stageOpen(link, handle.fd, given);
  };

  replace("rename", isLargeFile, async (from: PathLike, to: PathLike) => {
    if (isPath(to)) await link?.stage(absolute(from), absolute(to));
    await rename(from, to);
  });

  const copiesMuch = (from: unknown, to: unknown): boolean => isLargeFile(from) && isReplicated(to);
  replace("copyFile", copiesMuch, async (from: PathLike, to: PathLike, mode?: number) => {
    // If a file cannot be opened, the copy reports why. It is awaited, or its rejection would be
    // unhandled while the files are being closed.
    await using source = await open(from, "r").catch(() => undefined);
    const [stats, existing] = await Promise.all([source?.stat(), stat(to).catch(() => undefined)]);
    const isSame = existing?.ino === stats?.ino && existing?.dev === stats?.dev;
    if (!source || !stats || isSame || Number(mode) & COPYFILE_FICLONE_FORCE)
      return await copyFile(from, to, mode);
    const flags = Number(mode) & COPYFILE_EXCL ? "wx" : "w";
    await using target = await open(to, flags, stats.mode).catch(() => undefined);
    if (target === undefined) return await copyFile(from, to, mode);
    try {
      await target.chmod(stats.mode);
      const highWaterMark = OUTPUT_LIMITS.pieceBytes;
      await writeAll(target, to, source.createReadStream({ highWaterMark }));
    } catch (error) {
      // As Node.js does.
      await rm(to, { force: true }).catch(() => {});
      throw error;
    }
  });

  for (const [name, flag] of [
    ["writeFile", "w"],
    ["appendFile", "a"],
  ] as const) {
    const original = fs.promises[name];
    const paced = async (file: PathLike, data: Data | Chunks, given?: WriteFileOptions) => {
      const options = typeof given === "string" ? { encoding: given } : (given ?? {});
      if (options.signal?.aborted) return original(file, data as string, given);
      await using handle = await open(file, options.flag || flag, options.mode);
      const isWhole = typeof data === "string" || ArrayBuffer.isView(data);
      await writeAll(handle, file, isWhole ? [data] : data, options);
    };
    replace(name, mayWriteMuch, paced);
  }
}

function paceStreams(link: OutputLink | undefined): void {
  const { prototype } = fs.WriteStream;
  const { _write: write, _writev: writeMany, _destroy: destroy } = prototype;
  const files = new WeakMap<FileStream, PacedFile>();
  const staysSmall = ({ bytesWritten }: FileStream, bytes: number): boolean =>
    bytesWritten + bytes <= OUTPUT_LIMITS.unstagedBytesMax;
  const writePaced = callbackify(async (stream: FileStream, bytes: Buffer): Promise<void> => {
    const create = (): PacedFile => new PacedFile(link, stream.fd, stream.bytesWritten);
    await files.getOrInsertComputed(stream, create).write(bytes, async (piece) => {
      if (stream.destroyed) throw streamDestroyed();
      await promisify(write).call(stream, piece, "buffer" as BufferEncoding);
    });
  });
  // An option of the stream can keep its strings.
  prototype._write = function (this: FileStream, chunk, encoding, callback: Callback) {
    if (!Buffer.isBuffer(chunk) || staysSmall(this, chunk.length))
      write.call(this, chunk, encoding, callback);
    else writePaced(this, chunk, callback);
  };
  prototype._writev = function (this: FileStream, entries, callback: Callback) {
    const chunks = entries.map(({ chunk }) => chunk);
    const bytes = chunks.reduce((sum, { length }) => sum + length, 0);
    if (!chunks.every(Buffer.isBuffer) || staysSmall(this, bytes))
      writeMany?.call(this, entries, callback);
    else writePaced(this, Buffer.concat(chunks), callback);
  };
  // It precedes `finish`, after which the application may use the descriptor in any way.
  const finish = callbackify(async (stream: FileStream): Promise<void> => {
    using _ = files.get(stream);
    await stageOpen(link, stream.fd, stream.path);
  });
  prototype._final = function (this: FileStream, callback: Callback) {
    if (staysSmall(this, 0)) callback();
    else finish(this, callback);
  };
  prototype._destroy = function (this: FileStream, error, callback) {
    files.get(this)?.[Symbol.dispose]();
    destroy.call(this, error, callback);
  };
}

function streamDestroyed(): Error {
  const error = new Error("Cannot call write after a stream was destroyed");
  return Object.assign(error, { code: "ERR_STREAM_DESTROYED" });
}

async function stageOpen(
  link: OutputLink | undefined,
  fd: number,
  given: PathLike | undefined,
): Promise<void> {
  // The file may have been renamed since it was opened.
  const file = await fs.promises.readlink(`/proc/self/fd/${fd}`).catch(() => absolute(given));
  if (isLargeFile(file)) await link?.stage(file, file);
}

/** Makes both asynchronous forms of a function call `staged`, for arguments that `applies` selects. */
function replace<Args extends unknown[]>(
  name: "rename" | "copyFile" | "writeFile" | "appendFile",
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

function isPath(given: unknown): given is PathLike {
  return typeof given === "string" || given instanceof URL || Buffer.isBuffer(given);
}

export function absolute(given: PathLike | undefined): string {
  return path.resolve(given instanceof URL ? fileURLToPath(given) : String(given ?? ""));
}

export function isLargeFile(given: unknown): boolean {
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
