import { randomBytes, randomFillSync } from "node:crypto";
import { invariant } from "../../base/index.ts";
import type { Random } from "../random.ts";

const WORDS = 2 ** 32;
/**
 * Random 32-bit words are fetched in bulk, because the overhead of one call to the generator equals
 * the cost of about 200 words.
 */
const pool = new Uint32Array(256);
let used = pool.length;

function nextWord(): number {
  if (used === pool.length) {
    randomFillSync(pool);
    used = 0;
  }
  const word = pool[used] as number;
  pool[used] = 0;
  used += 1;
  return word;
}

/** Cryptographically secure, so also suitable for ids and tokens. */
export const systemRandom: Random = {
  below(boundExclusive: number): number {
    invariant(
      Number.isSafeInteger(boundExclusive) && boundExclusive > 0 && boundExclusive <= WORDS,
      "a random bound must be an integer from 1 to 2^32",
    );
    const fair = WORDS - (WORDS % boundExclusive);
    for (;;) {
      const word = nextWord();
      if (word < fair) return word % boundExclusive;
    }
  },
  bytes(count: number): Uint8Array {
    if (count > pool.byteLength / 8) return new Uint8Array(randomBytes(count));
    const words = Uint32Array.from({ length: Math.ceil(count / 4) }, nextWord);
    return new Uint8Array(words.buffer.slice(0, count));
  },
};
