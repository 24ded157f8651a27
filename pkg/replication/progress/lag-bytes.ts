import type { LogIndex } from "../../base/index.ts";
import type { LogStore } from "../ports/index.ts";

/**
 * Estimates a replica's lag in bytes from the mean entry size of the log.
 * @param match - the last log index that the replica has stored
 */
export function lagBytes(log: LogStore, match: LogIndex): number {
  const entries = log.last.index - log.firstIndex + 1;
  const behind = Math.max(0, log.last.index - match);
  return entries <= 0 ? 0 : Math.round((log.sizeBytes / entries) * Math.min(behind, entries));
}
