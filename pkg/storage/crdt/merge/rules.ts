import type { RegionId } from "../../../base/index.js";
import { type ClockReading, compareHlc, type HlcTimestamp, tick } from "./hlc.js";
import { covers, type Dot, type VersionVector } from "./version-vector.js";

/**
 * The decisions that convergence depends on, one function each, so that tests can inject a wrong
 * one and verify that the checkers detect it. Production uses `REGION_RULES`.
 */
export interface RegionRules {
  /** MR-1: the clock reading for the next write. */
  nextReading(clock: ClockReading, wallMs: number): ClockReading;
  /** MR-2: a total order of HLC timestamps. Returns 0 only for the same timestamp. */
  compare(a: HlcTimestamp, b: HlcTimestamp): number;
  /** MR-4: whether `other` happened before `writer`. */
  knew(seen: VersionVector, writer: Dot, other: Dot): boolean;
  /** MR-9: whether a change has returned to its origin. */
  isEcho(origin: RegionId, self: RegionId): boolean;
  /**
   * MR-10: classifies change `seq` of a region whose changes are applied up to `have`: next in
   * sequence, a duplicate (`known`), or out of order (`gap`).
   */
  order(have: number, seq: number): "next" | "known" | "gap";
  /** MR-11: whether all causal dependencies have been applied. */
  isReady(have: VersionVector, seen: VersionVector): boolean;
  /**
   * MR-14: whether the write `dot` is causally stable (no concurrent write can still arrive), so
   * its tombstones may be collected.
   */
  mayForget(stable: VersionVector, dot: Dot): boolean;
}

export const REGION_RULES: RegionRules = {
  nextReading: tick,
  compare: compareHlc,
  knew: (seen, writer, other) =>
    other.origin === writer.origin ? other.seq < writer.seq : covers(seen, other),
  isEcho: (origin, self) => origin === self,
  order: (have, seq) => (seq <= have ? "known" : seq === have + 1 ? "next" : "gap"),
  isReady: (have, seen) => {
    for (const [origin, seq] of seen) if (!covers(have, { origin, seq })) return false;
    return true;
  },
  mayForget: covers,
};
