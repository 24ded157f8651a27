/** A few numbers that are overwritten in place without a sync: a CRC32, then little-endian doubles. */

import { crc32 } from "node:zlib";
import { readFile } from "../../runtime/files.ts";
import type { File, FileSystem } from "../../runtime/index.ts";

export function openOrCreate(fileSystem: FileSystem, path: string): File {
  return fileSystem.open(path, fileSystem.exists(path) ? "write" : "create");
}

export function writeMark(file: File, values: readonly number[]): void {
  const bytes = Buffer.allocUnsafe(4 + 8 * values.length);
  for (const [at, value] of values.entries()) bytes.writeDoubleLE(value, 4 + 8 * at);
  bytes.writeUInt32LE(crc32(bytes.subarray(4)));
  file.write(bytes, 0);
}

/** @returns undefined if the file is missing or torn */
export function readMark(fileSystem: FileSystem, path: string): readonly number[] | undefined {
  if (!fileSystem.exists(path)) return undefined;
  const bytes = readFile(fileSystem, path);
  if (bytes.length < 12 || bytes.readUInt32LE() !== crc32(bytes.subarray(4))) return undefined;
  return Array.from({ length: bytes.length >> 3 }, (_, at) => bytes.readDoubleLE(4 + 8 * at));
}
