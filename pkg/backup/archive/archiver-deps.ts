import type { Logger, Random, Timers } from "../../runtime/index.ts";
import type { OwnershipDeps } from "../ownership/ownership.ts";
import type { RetentionPolicy } from "./retention.ts";

export interface ArchiveSchedule extends RetentionPolicy {
  /** Interval between rounds, each of which archives the entries applied since the last one. */
  readonly intervalMs: number;
  readonly snapshotIntervalMs: number;
  /** Whether nothing may be deleted. */
  readonly appendOnly: boolean;
}

export interface ArchiverDeps extends OwnershipDeps {
  readonly schedule: ArchiveSchedule;
  /** The last entry after which the store was modified offline, which no replay reproduces. */
  readonly modifiedAt: number;
  /** Whether replaying the log runs the application's code, which any restart can change. */
  readonly runsUserCode?: boolean | undefined;
  /** Returns the key that its file holds now, or undefined if there is no such file. */
  readonly readKey?: (() => string | undefined) | undefined;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
}
