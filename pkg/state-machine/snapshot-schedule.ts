import { MACHINE_LIMITS } from "./limits.js";

export interface SnapshotSettings {
  readonly snapshotIntervalMs: number;
  readonly snapshotThresholdEntries: number;
  readonly snapshotsRetained: number;
}

/** The log entries, command bytes and time accumulated since the last snapshot. */
export interface SnapshotBacklog {
  readonly entries: number;
  readonly commandBytes: number;
  readonly elapsedMs: number;
  /** Serialized size of the application's state when it was last measured. */
  readonly stateBytes: number;
}

/**
 * Whether a snapshot should be saved now (SM-5). Saving a large state after every fixed number of
 * entries would make the cost of a write proportional to the state's size. The entry threshold
 * therefore applies only once the log has outgrown the state (Ongaro's dissertation, section
 * 5.1.2).
 */
export function isSnapshotDue(backlog: SnapshotBacklog, settings: SnapshotSettings): boolean {
  const { entries, commandBytes, elapsedMs, stateBytes } = backlog;
  const isOverThreshold = entries >= settings.snapshotThresholdEntries;
  if (elapsedMs >= settings.snapshotIntervalMs) return commandBytes > 0 || isOverThreshold;
  const { smallStateBytes, snapshotExpansionFactor } = MACHINE_LIMITS;
  const isCheap =
    stateBytes <= smallStateBytes || commandBytes >= snapshotExpansionFactor * stateBytes;
  return isOverThreshold && isCheap;
}
