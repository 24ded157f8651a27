/** Longer texts are not tried: each bit costs a hash over all of it. */
export const MENDED_BYTES_MAX = 4_096;

/**
 * Disks and memory change single bits more than anything else, and a hash tells which one it was.
 * @param isRight - whether the bytes are what was written; called for each bit
 * @returns true: `bytes` are right now; false: as they were
 */
export function findOneBit(bytes: Uint8Array, isRight: (bytes: Uint8Array) => boolean): boolean {
  if (bytes.length > MENDED_BYTES_MAX) return false;
  for (let at = 0; at < bytes.length; at += 1) {
    for (let bit = 1; bit < 256; bit *= 2) {
      bytes[at] = (bytes[at] as number) ^ bit;
      if (isRight(bytes)) return true;
      bytes[at] = (bytes[at] as number) ^ bit;
    }
  }
  return false;
}

/** True when two whole numbers below 2^53 differ in one bit. */
export function isOneBitOff(one: number, other: number): boolean {
  const difference = BigInt(one) ^ BigInt(other);
  return difference !== 0n && (difference & (difference - 1n)) === 0n;
}
