import type { RegionId } from "../../../base/index.ts";
import type { Vector } from "./messages.ts";

export function seqOf(vector: Vector, region: RegionId): number {
  return vector.get(region) ?? 0;
}

/** Whether `larger` dominates or equals `smaller`. */
export function includes(larger: Vector, smaller: Vector): boolean {
  for (const [region, seq] of smaller) if (seqOf(larger, region) < seq) return false;
  return true;
}

/** The pointwise maximum. */
export function join(a: Vector, b: Vector): Vector {
  const joined = new Map(a);
  for (const [region, seq] of b) joined.set(region, Math.max(seq, seqOf(joined, region)));
  return joined;
}
