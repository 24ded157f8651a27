import { hash } from "node:crypto";
import type { Random } from "../../../runtime/index.ts";

const SEED_WORDS = 9;
/** Larger numbers are not small integers in V8, and convert to text many times more slowly. */
const WORD_BITS = 30;
const BYTES_PER_NUMBER = 7;
const NO_BYTES = Buffer.alloc(0);

/** 270 random bits. */
export function newSeed(random: Random): string {
  let seed = "";
  for (let word = 0; word < SEED_WORDS; word += 1) seed += `${random.below(2 ** WORD_BITS)} `;
  return seed;
}

/**
 * Uniform numbers in [0, 1) with 53 random bits each, from SHA-512 in counter mode. The same seed
 * gives the same sequence, so a retry reproduces its statement's UUIDs and ids.
 */
export function seededNumbers(seed: string): () => number {
  let block = NO_BYTES;
  let counter = 0;
  let offset = 0;
  return () => {
    if (offset + BYTES_PER_NUMBER > block.length) {
      block = hash("sha512", `${seed}:${counter}`, "buffer") as Buffer<ArrayBuffer>;
      counter += 1;
      offset = 0;
    }
    const high = block.readUIntBE(offset, 3) >>> 3;
    const low = block.readUInt32BE(offset + 3);
    offset += BYTES_PER_NUMBER;
    return (high * 2 ** 32 + low) / 2 ** 53;
  };
}
