/**
 * DR-30: decides how much of the log is kept. Each reader of old entries states a hold, and each hold
 * has a bound, so that no reader can stop writes for long. A reader whose hold has ended continues
 * from a snapshot.
 */

import type { LogIndex } from "../../base/index.ts";

/** A request to keep the entries after an index. */
export type LogHold = { readonly after: number } & (
  | {
      /** A member that lacks the entries, or receives a snapshot that precedes them. */
      readonly holder: "member";
      readonly isResponsive: boolean;
      /** The most entries that a routine compaction keeps for it. */
      readonly entriesMax: number;
    }
  | { readonly holder: "backup"; readonly logBytesMax: number }
  /** HA-37: entries that may exist nowhere else. That log does not grow, so space is no bound. */
  | { readonly holder: "salvage"; readonly entriesMax: number }
);

/** `space`: the log exceeds the spare disk space. `reclaim`: an operator requests the space. */
export type CompactionCause = "routine" | "space" | "reclaim";

export interface RetentionInput {
  readonly cause: CompactionCause;
  /** The index up to which the log would be compacted without holds. */
  readonly target: number;
  readonly holds: readonly LogHold[];
  readonly lastIndex: number;
  readonly logBytes: number;
  bytesAfter(index: number): number;
  /** Free space above the disk reserve; negative below it. */
  readonly spareBytes: number;
  /** Set while writes are refused for lack of space: for how long, and the last index at the start. */
  readonly outage?: { readonly durationMs: number; readonly lastIndex: number } | undefined;
}

const MIB = 1024 * 1024;
/**
 * A member may lack a multiple of the spare space, or `bytesMin` if that is more. The minimum
 * protects a member that restarts or has a large entry in flight, because on nearly full disks it
 * would have no space for a snapshot.
 */
const ABSENT = { spareFactor: 1, bytesMin: 4 * MIB };
const RESPONSIVE = { spareFactor: 4, bytesMin: 32 * MIB };
/** How long refused writes wait for a member to catch up. */
const OUTAGE_MS_MAX = 10_000;

/** Returns the index up to which the log may be compacted. */
export function compactableIndex(input: RetentionInput): LogIndex {
  return Math.min(input.target, ...input.holds.map((hold) => keptAfter(hold, input))) as LogIndex;
}

function keptAfter(hold: LogHold, input: RetentionInput): number {
  const { cause, target, lastIndex, logBytes, spareBytes } = input;
  if (hold.holder === "backup")
    return logBytes > Math.min(hold.logBytesMax, spareBytes / 2) ? target : hold.after;
  if (hold.holder === "salvage" || cause === "routine")
    return Math.max(hold.after, lastIndex - hold.entriesMax);
  const usable = cause === "reclaim" && !hold.isResponsive ? 0 : spareBytes;
  const isTooLarge = input.bytesAfter(hold.after) > heldBytesMax(hold.isResponsive, usable);
  return isTooLarge || prolongsOutage(hold, input) ? target : hold.after;
}

/** The most bytes that are kept for a member or a region that lacks them. */
export function heldBytesMax(isResponsive: boolean, spareBytes: number): number {
  const { spareFactor, bytesMin } = isResponsive ? RESPONSIVE : ABSENT;
  return Math.max(spareFactor * spareBytes, bytesMin);
}

/** A hold of a few entries keeps their whole segment. It ends only if that lets writes resume. */
function prolongsOutage(hold: LogHold, { outage, logBytes, spareBytes }: RetentionInput): boolean {
  if (outage === undefined || outage.durationMs < OUTAGE_MS_MAX) return false;
  return hold.after < outage.lastIndex && spareBytes + logBytes > 0;
}
