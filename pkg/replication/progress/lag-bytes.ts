import type { LogIndex } from "../../base/index.js";
import type { LogStore } from "../ports/index.js";

/** Bytes of the log after `match`, estimated from the mean size of the entries that the log holds. */
export function lagBytes(log: LogStore, match: LogIndex): number {
  const entries = log.last.index - log.firstIndex + 1;
  const behind = Math.max(0, log.last.index - match);
  return entries <= 0 ? 0 : Math.round((log.sizeBytes / entries) * Math.min(behind, entries));
}
