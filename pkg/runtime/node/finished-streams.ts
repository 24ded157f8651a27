/**
 * FS-4: Node.js closes a write stream's file only after the listeners of `finish`, in which many
 * applications commit the file's row. Until then, the preload holds a second descriptor with flags
 * that no program uses, by which the node knows that the file is complete.
 */

import { closeSync, constants, fstatSync, openSync, WriteStream } from "node:fs";

export const FINISHED_FLAGS = constants.O_RDONLY | constants.O_APPEND;

type FileStream = WriteStream & { readonly fd?: unknown; readonly autoClose?: boolean };

export function markFinishedStreams(): void {
  const inherited: WriteStream = Object.getPrototypeOf(WriteStream.prototype);
  function emit(this: FileStream, ...args: Parameters<WriteStream["emit"]>): boolean {
    // It also precedes the callback of `end`.
    if (args[0] === "prefinish") mark(this);
    return inherited.emit.apply(this, args);
  }
  const property = { value: emit, configurable: true, writable: true };
  Object.defineProperty(WriteStream.prototype, "emit", property);
}

function mark(stream: FileStream): void {
  const { fd, autoClose } = stream;
  const { emitClose } = Object(Reflect.get(stream, "_writableState"));
  if (typeof fd !== "number" || !autoClose || !emitClose) return;
  try {
    if (!fstatSync(fd).isFile()) return;
    const marker = openSync(`/proc/self/fd/${fd}`, FINISHED_FLAGS);
    stream.prependOnceListener("close", () => closeSync(marker));
  } catch {
    // Without `/proc`, every file counts as closed.
  }
}
