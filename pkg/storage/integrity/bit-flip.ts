/** Larger values are not searched, because testing each bit costs a hash of the whole value. */
export const BIT_SEARCH_BYTES_MAX = 4_096;

/**
 * Corrects a single-bit error, the most common kind, by trying each bit against a checksum.
 * @param isRight - whether the bytes match their checksum; called once per bit
 * @returns true if `bytes` was corrected in place; false if it is unchanged
 */
export function correctBitFlip(
  bytes: Uint8Array,
  isRight: (bytes: Uint8Array) => boolean,
): boolean {
  if (bytes.length > BIT_SEARCH_BYTES_MAX) return false;
  for (let at = 0; at < bytes.length; at += 1) {
    for (let bit = 1; bit < 256; bit *= 2) {
      bytes[at] = (bytes[at] as number) ^ bit;
      if (isRight(bytes)) return true;
      bytes[at] = (bytes[at] as number) ^ bit;
    }
  }
  return false;
}

/** Whether two integers below 2^53 differ in exactly one bit. */
export function differsInOneBit(one: number, other: number): boolean {
  const difference = BigInt(one) ^ BigInt(other);
  return difference !== 0n && (difference & (difference - 1n)) === 0n;
}
