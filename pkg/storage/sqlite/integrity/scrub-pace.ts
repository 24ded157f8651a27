import { statSync } from "node:fs";
import { dirname } from "node:path";
import { StateMachineError } from "../../../replication/ports/index.ts";
import type { Clock, Timers } from "../../../runtime/index.ts";
import { freeBytes } from "../../../runtime/node/volume.ts";

/** A scrub pauses this many times as long as its last step took, and so uses a fifth of a core. */
const PAUSE_FACTOR = 4;
const PAUSE_MS_MIN = 4;
const PAUSE_MS_MAX = 500;
/** A pause ends within this time once the scrub has become urgent. */
const URGENCY_POLL_MS = 25;
/** A scrub lets the -wal file grow to the size of the store plus this. */
const WAL_BYTES_EXTRA = 512 * 1024 * 1024;
/** The size of the -wal file, relative to the spare disk space, from which a scrub hurries. */
const SPARE_SHARE_URGENT = 1 / 8;
/** The growth of the -wal file, relative to the remaining spare space, that ends a scrub. */
const SPARE_SHARE_MAX = 1 / 2;

export interface ScrubPaceDeps {
  /** Measures the steps. Without it, every pause is the shortest. */
  readonly clock: Pick<Clock, "monotonicMs"> | undefined;
  readonly timers: Pick<Timers, "after">;
  /** Whether the scrub should end soon, at the cost of more CPU. */
  readonly isUrgent: () => boolean;
}

/** @returns a function that schedules the next step of a scrub */
export function scrubPace({ clock, timers, isUrgent }: ScrubPaceDeps): (run: () => void) => void {
  const nowMs = (): number => clock?.monotonicMs() ?? 0;
  let startedMs = nowMs();
  const mayWait = (): boolean => {
    try {
      return !isUrgent();
    } catch {
      // An error in a timer would end the thread. The scrub's next step reports it instead.
      return false;
    }
  };
  const pause = (ms: number, run: () => void): void => {
    const sliceMs = Math.min(ms, URGENCY_POLL_MS);
    timers.after(sliceMs, () => {
      if (ms > sliceMs && mayWait()) return pause(ms - sliceMs, run);
      startedMs = nowMs();
      run();
    });
  };
  return (run) => {
    const dueMs = isUrgent() ? 0 : PAUSE_FACTOR * (nowMs() - startedMs);
    pause(Math.max(PAUSE_MS_MIN, Math.min(dueMs, PAUSE_MS_MAX)), run);
  };
}

const bytesOf = (file: string): number => statSync(file, { throwIfNoEntry: false })?.size ?? 0;
const walBytesMax = (path: string): number => WAL_BYTES_EXTRA + bytesOf(path);

/** The free disk space above the reserve. The node refuses writes when none is left. */
const spareBytes = (path: string, reserveBytes: number): number =>
  Math.max(0, freeBytes(dirname(path)) - reserveBytes);

/** Whether a scrub should hurry, because its snapshot prevents a reset of a large -wal file. */
export function isWalNearLimit(path: string, reserveBytes = 0): boolean {
  const bytes = bytesOf(`${path}-wal`);
  if (bytes === 0) return false;
  return (
    bytes > Math.min(walBytesMax(path) / 2, SPARE_SHARE_URGENT * spareBytes(path, reserveBytes))
  );
}

/**
 * Limits the growth of the -wal file. Call when a scrub takes its snapshot.
 * @returns a function that throws `STORAGE_FULL` once the file has grown past its limit, or has
 * taken a third of the spare disk space
 */
export function walGrowthGuard(path: string, reserveBytes = 0): () => void {
  const initial = bytesOf(`${path}-wal`);
  const limit = walBytesMax(path);
  return () => {
    const bytes = bytesOf(`${path}-wal`);
    if (bytes <= initial) return;
    const bytesMax = Math.min(limit, initial + SPARE_SHARE_MAX * spareBytes(path, reserveBytes));
    if (bytes <= bytesMax) return;
    const mib = Math.floor(bytesMax / 2 ** 20);
    throw new StateMachineError("STORAGE_FULL", `writes made ${path}-wal grow beyond ${mib} MiB`);
  };
}
