/** FS-1: after an interrupted patch, tells the half-patched file from one that was changed since. */

import { closeSync } from "node:fs";
import { chunkCount, sumOf } from "../../sqlite/format/file-digest.ts";
import { FILE_BLOCK_BYTES, FILE_CHUNK_BYTES, type FileContent } from "../../sqlite/format/files.ts";
import { FileImage } from "./file-image.ts";
import { openToRead, type Pause, readAt } from "./read-disk.ts";

/** A state is the low bits of a file's digest. */
const STATE_BITS = 52;

const toState = (digest: bigint): number => Number(BigInt.asUintN(STATE_BITS, digest));

/**
 * FS-13: derives the digest that `patchContent` would give the file, before it writes anything.
 * @param former - the version that the file has
 * @returns the file's states after its size is set, and after each block; undefined if the result
 *   would not be `content`
 */
export async function patchStates(
  file: string,
  former: FileContent,
  content: FileContent,
  writes: Iterable<readonly [offset: number, bytes: Buffer]>,
  pause: Pause,
): Promise<number[] | undefined> {
  let digest =
    former.digest === undefined
      ? await FileImage.use(file, (image) => digestOf(image, pause))
      : BigInt(`0x${former.digest}`);
  const changes = new Map<number, bigint>();
  const descriptor = openToRead(file);
  const resized = (old: Buffer, start: number): Buffer =>
    Buffer.concat([old], Math.max(Math.min(content.size - start, FILE_BLOCK_BYTES), 0));
  try {
    const kept = Math.min(former.size, content.size);
    const end = former.size === content.size ? 0 : Math.max(former.size, content.size);
    for (let start = kept - (kept % FILE_BLOCK_BYTES); start < end; start += FILE_BLOCK_BYTES) {
      const old = readAt(descriptor, start, FILE_BLOCK_BYTES);
      digest ^= sumOf(old, start) ^ sumOf(resized(old, start), start);
      if (start % FILE_CHUNK_BYTES === 0) await pause();
    }
    for (const [offset, bytes] of writes) {
      for (let at = 0; at < bytes.length; at += FILE_BLOCK_BYTES) {
        const start = offset + at;
        const block = bytes.subarray(at, at + FILE_BLOCK_BYTES);
        const old = resized(readAt(descriptor, start, FILE_BLOCK_BYTES), start);
        if (!old.equals(block)) changes.set(start, sumOf(old, start) ^ sumOf(block, start));
      }
      await pause();
    }
  } finally {
    closeSync(descriptor);
  }
  const states = [0n, ...changes.values()].map((change) => {
    digest ^= change;
    return toState(digest);
  });
  return digest.toString(16) === content.digest ? states : undefined;
}

export async function stateOf(image: FileImage, pause: Pause): Promise<number> {
  return toState(await digestOf(image, pause));
}

async function digestOf(image: FileImage, pause: Pause): Promise<bigint> {
  let digest = 0n;
  for (let number = 0; number < chunkCount(image.size); number += 1) {
    digest ^= sumOf(image.read(number), number * FILE_CHUNK_BYTES);
    await pause();
  }
  return digest;
}
