import type { RegionId } from "../../../base/index.ts";
import { type ClockReading, compareHlc, type HlcTimestamp, tick } from "./hlc.ts";
import { covers, type Dot, includes, type VersionVector } from "./version-vector.ts";

/**
 * The CRDT merge rules that make regions converge. Each rule is a separate function, so that tests
 * can inject a faulty one and verify that the consistency checks detect it. Production uses
 * `REGION_RULES`.
 */
export interface RegionRules {
  /** Returns the hybrid logical clock (HLC) reading for the next write (rule MR-1). */
  nextReading(clock: ClockReading, wallMs: number): ClockReading;
  /** A total order of HLC timestamps. Returns 0 only for the same timestamp (rule MR-2). */
  compare(a: HlcTimestamp, b: HlcTimestamp): number;
  /** Whether the write `other` causally precedes the write `writer` (rule MR-4). */
  knew(seen: VersionVector, writer: Dot, other: Dot): boolean;
  /** Whether a received change was originally made in this region (rule MR-9). */
  isEcho(origin: RegionId, self: RegionId): boolean;
  /** MR-10: classifies the change `seq` of a region whose changes are applied up to `have`. */
  order(have: number, seq: number): "next" | "known" | "gap";
  /** Whether all causal dependencies of a change have been applied (rule MR-11). */
  isReady(have: VersionVector, seen: VersionVector): boolean;
  /** MR-14: whether a write is causally stable, so that its tombstones may be collected. */
  mayForget(stable: VersionVector, dot: Dot): boolean;
}

export const REGION_RULES: RegionRules = {
  nextReading: tick,
  compare: compareHlc,
  knew: (seen, writer, other) =>
    other.origin === writer.origin ? other.seq < writer.seq : covers(seen, other),
  isEcho: (origin, self) => origin === self,
  order: (have, seq) => (seq <= have ? "known" : seq === have + 1 ? "next" : "gap"),
  isReady: includes,
  mayForget: covers,
};
