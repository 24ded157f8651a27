/** Reads a file without SQLite. Closing the descriptor releases this process's locks on that file. */

import { closeSync, openSync, readSync } from "node:fs";

const WRITE_VERSION_OFFSET = 18;
const WAL_VERSION = 2;

/** The first bytes, with zeros after the end of a shorter file. */
export function readStart(file: string, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  const descriptor = openSync(file, "r");
  try {
    readSync(descriptor, bytes, 0, length, 0);
    return bytes;
  } finally {
    closeSync(descriptor);
  }
}

export function isInWalMode(file: string): boolean {
  return readStart(file, WRITE_VERSION_OFFSET + 1)[WRITE_VERSION_OFFSET] === WAL_VERSION;
}
