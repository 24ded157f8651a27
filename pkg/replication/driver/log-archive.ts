import type { Position } from "../../base/index.js";
import type { BackupHealth } from "../replicator.js";
import type { CoreView } from "./effects.js";
import type { LogHold } from "./log-retention.js";

/** What a node provides to its continuous backup, besides the log and the state machine. */
export interface ArchiveHost {
  view(): CoreView;
  applied(): Position;
  /** Whether every write that the node has accepted is applied or refused. */
  isDrained(): boolean;
}

/** The admin action that reports a change of the state without a log entry. */
export const STATE_MODIFIED_ACTION = "state modified";

/** The continuous backup of a node. No write waits for it. */
export interface LogArchive {
  /** Resolves when `writeRefusal` is known. */
  start(): Promise<void>;
  /** Why the node must not acknowledge writes; undefined if it may. */
  writeRefusal(): string | undefined;
  /** Requests a snapshot, because replaying the log no longer reproduces the state. */
  stateModified(): void;
  /** Called when the node has gained or lost leadership. */
  leadershipChanged(view: CoreView): void;
  /** The entries that may not be archived yet, for a compaction up to `target`. */
  logHold(target: number): LogHold;
  health(): BackupHealth;
  /** Archives the remaining entries, for at most `timeoutMs`. Never rejects. */
  stop(timeoutMs: number): Promise<void>;
}
