/** FS-1: after an interrupted patch, tells the half-patched file from one that was changed since. */

import { closeSync } from "node:fs";
import { chunkCount, sumOf } from "../../sqlite/format/file-digest.js";
import { FILE_BLOCK_BYTES, FILE_CHUNK_BYTES, type FileContent } from "../../sqlite/format/files.js";
import type { FileImage } from "./file-image.js";
import { openToRead, type Pause, readAt } from "./read-disk.js";

/** A state is the low bits of a file's digest. */
const STATE_BITS = 52;

const toState = (digest: bigint): number => Number(BigInt.asUintN(STATE_BITS, digest));

/** The states that `patchContent` will give the file: after it has set the size, and after each block. */
export async function patchStates(
  file: string,
  content: FileContent,
  writes: Iterable<readonly [offset: number, bytes: Buffer]>,
  pause: Pause,
): Promise<number[]> {
  const changes = new Map<number, bigint>();
  const descriptor = openToRead(file);
  try {
    for (const [offset, bytes] of writes) {
      for (let at = 0; at < bytes.length; at += FILE_BLOCK_BYTES) {
        const [start, block] = [offset + at, bytes.subarray(at, at + FILE_BLOCK_BYTES)];
        const old = Buffer.concat([readAt(descriptor, start, block.length)], block.length);
        if (!old.equals(block)) changes.set(start, sumOf(old, start) ^ sumOf(block, start));
      }
      await pause();
    }
  } finally {
    closeSync(descriptor);
  }
  // The log has the digest of the result, so the changes are undone from the last one.
  let digest = BigInt(`0x${content.digest ?? 0}`);
  return [0n, ...[...changes.values()].reverse()].map((change) => {
    digest ^= change;
    return toState(digest);
  });
}

export async function stateOf(image: FileImage, pause: Pause): Promise<number> {
  let digest = 0n;
  for (let number = 0; number < chunkCount(image.size); number += 1) {
    digest ^= sumOf(image.read(number), number * FILE_CHUNK_BYTES);
    await pause();
  }
  return toState(digest);
}
