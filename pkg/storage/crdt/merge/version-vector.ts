import type { RegionId } from "../../../base/index.ts";

/** The highest contiguous sequence number applied from each region. A missing region means 0. */
export type VersionVector = ReadonlyMap<RegionId, number>;

/** Identifies one write by its region and sequence number. */
export interface Dot {
  readonly origin: RegionId;
  readonly seq: number;
}

export function isSameDot(a: Dot, b: Dot): boolean {
  return a.origin === b.origin && a.seq === b.seq;
}

export function covers(vector: VersionVector, dot: Dot): boolean {
  return (vector.get(dot.origin) ?? 0) >= dot.seq;
}

/** Whether `larger` dominates or equals `smaller`. */
export function includes(larger: VersionVector, smaller: VersionVector): boolean {
  for (const [origin, seq] of smaller) if (!covers(larger, { origin, seq })) return false;
  return true;
}

/** The pointwise minimum. Empty if there are no vectors. */
export function meet(vectors: readonly VersionVector[]): VersionVector {
  const [first, ...rest] = vectors;
  const met = new Map<RegionId, number>();
  for (const [origin, seq] of first ?? []) {
    const least = Math.min(seq, ...rest.map((vector) => vector.get(origin) ?? 0));
    if (least > 0) met.set(origin, least);
  }
  return met;
}

/** The pointwise maximum. */
export function join(a: VersionVector, b: VersionVector): VersionVector {
  let isMore = false;
  for (const [origin, seq] of b) isMore ||= (a.get(origin) ?? -1) < seq;
  if (!isMore) return a;
  const joined = new Map(a);
  for (const [origin, seq] of b) joined.set(origin, Math.max(seq, joined.get(origin) ?? 0));
  return joined;
}

/** The JSON form: pairs sorted by region. */
export function vectorPairs(vector: VersionVector): (readonly [RegionId, number])[] {
  return [...vector].sort(([a], [b]) => (a < b ? -1 : 1));
}
