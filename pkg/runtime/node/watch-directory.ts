import { watch } from "node:fs";
import type { Cancel } from "../time.ts";
import { repeatInBackground } from "./time.ts";

const POLL_MS = 2_000;

/**
 * Calls `onChange` when a directory's entries may have changed, without keeping the process alive.
 * It polls only if the system refuses a watch, because polling adds a fifth to a single node's idle CPU time.
 */
export function watchDirectory(path: string, onChange: () => void): Cancel {
  let stop: Cancel;
  const poll = (): void => {
    stop = repeatInBackground(POLL_MS, onChange);
  };
  try {
    const watcher = watch(path, { persistent: false }, onChange).once("error", poll);
    stop = () => watcher.close();
  } catch {
    poll();
  }
  return () => stop();
}
