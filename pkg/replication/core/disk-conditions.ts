import { problemIf } from "../catalogue.ts";
import { ReplicationError } from "../errors.ts";
import type { HealthProblem } from "../problem.ts";

/** The disk conditions that currently restrict writes. Several may hold at once. */
export interface DiskConditions {
  /** Why writes are refused while free space is below the configured minimum; otherwise null. */
  readonly diskLow: string | null;
  /**
   * The log had no disk space for the last batch of entries. The next free space check clears this
   * flag.
   */
  readonly logFull: boolean;
  /** The state machine ran out of space and is behind the log. */
  readonly storageFull: boolean;
}

/** The result of a free space check. */
export interface DiskCheck {
  readonly low: boolean;
  /** The state has no commands that only delete, or there is no space even for those. */
  readonly refusesDeletes?: boolean;
}

export const DISK_OK: DiskConditions = { diskLow: null, logFull: false, storageFull: false };

export const NEARLY_FULL =
  "the disk is nearly full: writes are refused until space is freed; reads and deletes work";
const NEARLY_FULL_WITHOUT_DELETES =
  "the disk is nearly full: writes are refused until space is freed; reads work";
export const FULL =
  "the disk is full: writes and deletes are refused until space is freed; reads work";
export const SPACE_AVAILABLE = "disk space is available again";

/**
 * Returns the error message if the disk is so full that even deletes are refused; otherwise null.
 */
export function diskFullReason({ logFull, storageFull }: DiskConditions): string | null {
  return logFull || storageFull ? FULL : null;
}

export function diskPressureReason(conditions: DiskConditions): string | null {
  return diskFullReason(conditions) ?? conditions.diskLow;
}

export function diskProblems(conditions: DiskConditions): HealthProblem[] {
  const code = diskFullReason(conditions) === null ? "disk_low" : "disk_full";
  return problemIf(code, diskPressureReason(conditions));
}

export function lowDiskReason(refusesDeletes: boolean): string {
  return refusesDeletes ? NEARLY_FULL_WITHOUT_DELETES : NEARLY_FULL;
}

/** Whether a write was refused for lack of space. The cores and older peers send only these texts. */
export function isDiskRefusal(error: unknown): boolean {
  if (!(error instanceof ReplicationError) || error.code !== "OVERLOADED") return false;
  return [FULL, NEARLY_FULL, NEARLY_FULL_WITHOUT_DELETES].includes(error.message);
}

export function afterDiskCheck(conditions: DiskConditions, check: DiskCheck): DiskConditions {
  const diskLow = check.low ? lowDiskReason(check.refusesDeletes === true) : null;
  return { ...conditions, diskLow, logFull: false };
}
