/** The hashes that identify the content of an application's file. */

import { createHash } from "node:crypto";
import { chunkAt, FILE_BLOCK_BYTES, FILE_CHUNK_BYTES, type FileContent } from "./files.ts";

export const chunkCount = (size: number): number => Math.ceil(size / FILE_CHUNK_BYTES);

export function hashOf(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("base64url");
}

/**
 * The share of these blocks in a patched file's digest. That is the XOR of 128 bits of each block's
 * SHA-256, taken with its offset, so a patch needs only the blocks that it changes.
 */
export function sumOf(bytes: Buffer, offset: number): bigint {
  let sum = 0n;
  for (let at = 0; at < bytes.length; at += FILE_BLOCK_BYTES) {
    const hash = createHash("sha256").update(`${offset + at} `);
    const hex = hash.update(bytes.subarray(at, at + FILE_BLOCK_BYTES)).digest("hex");
    sum ^= BigInt(`0x${hex.slice(0, 32)}`);
  }
  return sum;
}

/** Compares the chunks of a file, one by one, with a whole or patched content. */
export class ContentCheck {
  readonly #content: FileContent;
  #sum = 0n;

  constructor(content: FileContent) {
    this.#content = content;
  }

  /** @returns false if they are known to differ */
  add(number: number, bytes: Buffer): boolean {
    if (this.#content.digest === undefined) return hashOf(bytes) === chunkAt(this.#content, number);
    this.#sum ^= sumOf(bytes, number * FILE_CHUNK_BYTES);
    return true;
  }

  get isComplete(): boolean {
    return this.#sum.toString(16) === (this.#content.digest ?? "0");
  }
}
