import type { Clock } from "../../runtime/index.ts";

/** Latencies of the writes and log syncs that completed within one minute. */
export interface LatencyMinute {
  /** Start of the minute, in wall clock milliseconds. */
  readonly at: number;
  readonly writes: number;
  /** Total latency of all writes, for computing the mean. */
  readonly writeMs: number;
  readonly writeMsMax: number;
  readonly syncs: number;
  readonly syncMs: number;
  readonly syncMsMax: number;
}

type Minute = { -readonly [Key in keyof LatencyMinute]: LatencyMinute[Key] };

const MINUTE_MS = 60_000;
const MINUTES_MAX = 60;

/** Per-minute write and sync latencies of the last hour, for diagnosing slow writes afterwards. */
export class LatencyHistory {
  readonly #clock: Clock;
  readonly #minutes: Minute[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records writes through this node that complete now, given their monotonic start times. */
  writes(startsMs: readonly number[]): void {
    if (startsMs.length === 0) return;
    const nowMs = this.#clock.monotonicMs();
    const minute = this.#minute();
    minute.writes += startsMs.length;
    for (const startMs of startsMs) {
      minute.writeMs += nowMs - startMs;
      minute.writeMsMax = Math.max(minute.writeMsMax, nowMs - startMs);
    }
  }

  /** Records the latency of a log sync. */
  sync(ms: number): void {
    const minute = this.#minute();
    minute.syncs += 1;
    minute.syncMs += ms;
    minute.syncMsMax = Math.max(minute.syncMsMax, ms);
  }

  /** Returns the per-minute latencies, oldest first. */
  minutes(): readonly LatencyMinute[] {
    const since = this.#clock.wallMs() - MINUTES_MAX * MINUTE_MS;
    return this.#minutes.filter(({ at }) => at > since).map((minute) => ({ ...minute }));
  }

  #minute(): Minute {
    const now = this.#clock.wallMs();
    const at = now - (now % MINUTE_MS);
    const last = this.#minutes.at(-1);
    if (last?.at === at) return last;
    const none = { writes: 0, writeMs: 0, writeMsMax: 0, syncs: 0, syncMs: 0, syncMsMax: 0 };
    const minute = { at, ...none };
    this.#minutes.push(minute);
    if (this.#minutes.length > MINUTES_MAX) this.#minutes.shift();
    return minute;
  }
}
