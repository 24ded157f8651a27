import { statSync } from "node:fs";
import type { Clock, Timers } from "../../../runtime/index.js";

/** A scrub pauses this many times as long as its last step took, and so uses a fifth of a core. */
const PAUSE_FACTOR = 4;
const PAUSE_MS_MIN = 4;
const PAUSE_MS_MAX = 500;
/** Twice the size at which the writer checkpoints the -wal file. */
const WAL_BYTES_USUAL = 128 * 1024 * 1024;

export interface ScrubPaceDeps {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly timers: Pick<Timers, "after">;
  /** Whether the scrub should end soon, at the cost of more CPU. */
  readonly isUrgent: () => boolean;
}

/** @returns a function that schedules the next step of a scrub */
export function scrubPace({ clock, timers, isUrgent }: ScrubPaceDeps): (run: () => void) => void {
  let startedMs = clock.monotonicMs();
  return (run) => {
    const dueMs = isUrgent() ? 0 : PAUSE_FACTOR * (clock.monotonicMs() - startedMs);
    timers.after(Math.max(PAUSE_MS_MIN, Math.min(dueMs, PAUSE_MS_MAX)), () => {
      startedMs = clock.monotonicMs();
      run();
    });
  };
}

/** A scrub's snapshot prevents the -wal file from being reset, so concurrent writes make it grow. */
export function hasOutgrownStore(path: string): boolean {
  const bytesOf = (file: string): number => statSync(file, { throwIfNoEntry: false })?.size ?? 0;
  return bytesOf(`${path}-wal`) > WAL_BYTES_USUAL + bytesOf(path);
}
