import { statSync } from "node:fs";
import { dirname } from "node:path";
import { StateMachineError } from "../../../replication/ports/index.js";
import type { Clock, Timers } from "../../../runtime/index.js";
import { freeBytes } from "../../../runtime/node/volume.js";

/** A scrub pauses this many times as long as its last step took, and so uses a fifth of a core. */
const PAUSE_FACTOR = 4;
const PAUSE_MS_MIN = 4;
const PAUSE_MS_MAX = 500;
/** A scrub lets the -wal file grow to the size of the store plus this. */
const WAL_BYTES_EXTRA = 512 * 1024 * 1024;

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
  return (run) => {
    const dueMs = isUrgent() ? 0 : PAUSE_FACTOR * (nowMs() - startedMs);
    timers.after(Math.max(PAUSE_MS_MIN, Math.min(dueMs, PAUSE_MS_MAX)), () => {
      startedMs = nowMs();
      run();
    });
  };
}

const bytesOf = (file: string): number => statSync(file, { throwIfNoEntry: false })?.size ?? 0;
const walBytesMax = (path: string): number => WAL_BYTES_EXTRA + bytesOf(path);

/** A scrub's snapshot prevents the -wal file from being reset, so concurrent writes make it grow. */
export function isWalNearLimit(path: string): boolean {
  return bytesOf(`${path}-wal`) > walBytesMax(path) / 2;
}

/**
 * Call when a scrub takes its snapshot.
 * @returns a function that throws `STORAGE_FULL` once the -wal file has grown past its limit, or
 * by half of the free disk space
 */
export function walGrowthGuard(path: string): () => void {
  const bytes = bytesOf(`${path}-wal`);
  const affordable = bytes + freeBytes(dirname(path)) / 2;
  const bytesMax = Math.min(Math.max(walBytesMax(path), bytes), affordable);
  return () => {
    if (bytesOf(`${path}-wal`) <= bytesMax) return;
    const mib = Math.floor(bytesMax / 2 ** 20);
    throw new StateMachineError("STORAGE_FULL", `writes made ${path}-wal grow beyond ${mib} MiB`);
  };
}
