/** BM25 with Lucene's parameters, and with its one-byte field lengths. */

import type { FieldStatistics } from "../postings.ts";

const K1 = 1.2;
const B = 0.75;
/** Lengths are stored as this offset plus a float with four significant bits. */
const EXACT_LENGTHS = 24;

export const NORMS = 256;

/** Rounds a field length down to one of 256 values. Lengths up to 40 are exact. */
export function encodeLength(length: number): number {
  const rest = length - EXACT_LENGTHS;
  if (rest < 8) return length;
  const shift = 28 - Math.clz32(rest);
  return EXACT_LENGTHS + (((shift + 1) << 3) | ((rest >>> shift) & 7));
}

function decodeLength(norm: number): number {
  const rest = norm - EXACT_LENGTHS;
  return rest < 8 ? norm : EXACT_LENGTHS + ((rest & 7) | 8) * 2 ** ((rest >>> 3) - 1);
}

const LENGTHS = Float64Array.from({ length: NORMS }, (_, norm) => decodeLength(norm));

/** @param matching - the number of documents that contain the term */
export function inverseFrequency({ documents }: FieldStatistics, matching: number): number {
  return Math.log(1 + (documents - matching + 0.5) / (matching + 0.5));
}

/** The score of a term or phrase in one field, for a weight of 1. */
export function saturation(
  { documents, length }: FieldStatistics,
  frequency: number,
  norm: number,
): number {
  const relativeLength = ((LENGTHS[norm] as number) * documents) / length;
  return frequency / (frequency + K1 * (1 - B + B * relativeLength));
}
