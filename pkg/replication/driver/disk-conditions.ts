/** The disk conditions that currently restrict writes. Several may hold at once. */
export interface DiskConditions {
  /** Free disk space is below the configured minimum, so the only writes accepted are deletes. */
  readonly diskLow: boolean;
  /**
   * The log had no disk space for the last batch of entries. The next free space check clears this
   * flag.
   */
  readonly logFull: boolean;
  /** The state machine ran out of space and is behind the log. */
  readonly storageFull: boolean;
}

export const DISK_OK: DiskConditions = { diskLow: false, logFull: false, storageFull: false };

export const NEARLY_FULL =
  "the disk is nearly full: writes are refused until space is freed; reads and deletes work";
export const FULL =
  "the disk is full: writes and deletes are refused until space is freed; reads work";
export const SPACE_AVAILABLE = "disk space is available again";

/**
 * Returns the error message if the disk is so full that even deletes are refused; otherwise null.
 */
export function diskFullReason({ logFull, storageFull }: DiskConditions): string | null {
  return logFull || storageFull ? FULL : null;
}

export function diskPressureReason(obstacles: DiskConditions): string | null {
  return diskFullReason(obstacles) ?? (obstacles.diskLow ? NEARLY_FULL : null);
}

export function afterDiskCheck(obstacles: DiskConditions, low: boolean): DiskConditions {
  return { ...obstacles, diskLow: low, logFull: false };
}
