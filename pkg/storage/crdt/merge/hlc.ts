import { invariant, parseRegionId, type RegionId } from "../../../base/index.ts";

/** Unique: a region's clock never repeats a reading, and the timestamp includes the region. */
export interface HlcTimestamp {
  readonly ms: number;
  readonly counter: number;
  readonly origin: RegionId;
}

export const COUNTER_MAX = 999_999;
const HLC_PATTERN = /^(\d{16})\.(\d{6})\.(.+)$/;

/** A total order, by milliseconds, then counter, then region. */
export function compareHlc(a: HlcTimestamp, b: HlcTimestamp): number {
  if (a.ms !== b.ms) return a.ms - b.ms;
  if (a.counter !== b.counter) return a.counter - b.counter;
  return a.origin < b.origin ? -1 : a.origin > b.origin ? 1 : 0;
}

/** Formats a timestamp as a string that sorts in timestamp order and loses no precision. */
export function formatHlc({ ms, counter, origin }: HlcTimestamp): string {
  return `${String(ms).padStart(16, "0")}.${String(counter).padStart(6, "0")}.${origin}`;
}

/**
 * Parses the output of `formatHlc`.
 * @returns undefined for any other string
 */
export function parseHlc(text: string): HlcTimestamp | undefined {
  const [, ms, counter, name] = HLC_PATTERN.exec(text) ?? [];
  const origin = name === undefined ? undefined : parseRegionId(name);
  if (origin === undefined || !Number.isSafeInteger(Number(ms))) return undefined;
  return { ms: Number(ms), counter: Number(counter), origin };
}

/** The current value of a region's HLC. It is replicated state, so it survives a restart. */
export interface ClockReading {
  readonly ms: number;
  readonly counter: number;
}

export const CLOCK_START: ClockReading = { ms: 0, counter: 0 };

/**
 * Returns a reading greater than `clock`, even if the wall clock went back.
 * @param wallMs - the leader's wall clock, from the log entry
 */
export function tick(clock: ClockReading, wallMs: number): ClockReading {
  invariant(
    Number.isSafeInteger(wallMs) && wallMs >= 0,
    "the wall clock is a non-negative safe integer",
  );
  if (wallMs > clock.ms) return { ms: wallMs, counter: 0 };
  if (clock.counter < COUNTER_MAX) return { ms: clock.ms, counter: clock.counter + 1 };
  return { ms: clock.ms + 1, counter: 0 };
}

/** The result of observing a remote timestamp. */
export interface Observed {
  readonly clock: ClockReading;
  /**
   * Milliseconds by which the remote timestamp is ahead of the local wall clock, if more than
   * `driftMsMax`; otherwise 0.
   */
  readonly aheadMs: number;
}

/**
 * Returns the clock advanced to a remote timestamp, so that the next local write is later. A
 * timestamp more than `driftMsMax` ahead is ignored, so that one wrong clock does not spread to all
 * regions. A value with such a future timestamp can still be overwritten, because version vectors,
 * not timestamps, order causally related writes.
 */
export function observe(
  clock: ClockReading,
  timestamp: ClockReading,
  { wallMs, driftMsMax }: { readonly wallMs: number; readonly driftMsMax: number },
): Observed {
  const aheadMs = timestamp.ms - wallMs;
  if (aheadMs > driftMsMax) return { clock, aheadMs };
  const isLater =
    timestamp.ms > clock.ms || (timestamp.ms === clock.ms && timestamp.counter > clock.counter);
  return { clock: isLater ? { ms: timestamp.ms, counter: timestamp.counter } : clock, aheadMs: 0 };
}
