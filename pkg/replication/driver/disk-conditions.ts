/** The disk conditions that currently restrict writes. Several may hold at once. */
export interface DiskConditions {
  /** Free space is below the reserve, so the node admits only deletes. */
  readonly diskLow: boolean;
  /** The log had no space for the last batch. Cleared by the next disk check. */
  readonly logFull: boolean;
  /** The state machine ran out of space and is behind the log. */
  readonly storageFull: boolean;
}

export const DISK_OK: DiskConditions = { diskLow: false, logFull: false, storageFull: false };

export const NEARLY_FULL =
  "the disk is nearly full: writes wait for space, reads and deletes go on";
export const FULL = "the disk is full: writes wait for space, reads go on";

/** Returns why all writes are refused, including deletes; null if they are not. */
export function diskFullReason({ logFull, storageFull }: DiskConditions): string | null {
  return logFull || storageFull ? FULL : null;
}

export function diskPressureReason(obstacles: DiskConditions): string | null {
  return diskFullReason(obstacles) ?? (obstacles.diskLow ? NEARLY_FULL : null);
}

export function afterDiskCheck(obstacles: DiskConditions, low: boolean): DiskConditions {
  return { ...obstacles, diskLow: low, logFull: false };
}
