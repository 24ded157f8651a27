import type { Position } from "../../base/index.ts";
import type { CoreView } from "../core/effects.ts";
import { ReplicationError } from "../errors.ts";
import type { BackupHealth } from "../health-types.ts";
import type { LogHold } from "./log-retention.ts";
import type { WriteCondition } from "./write-queue.ts";

/** What a node provides to its continuous backup, besides the log and the state machine. */
export interface ArchiveHost {
  view(): CoreView;
  applied(): Position;
  /** Whether every write that the node has accepted is applied or refused. */
  isDrained(): boolean;
}

/** The admin action that reports a change of the state without a log entry. */
export const STATE_MODIFIED_ACTION = "state modified";

/** The admin action that makes the entries of a program's setup count as acknowledged writes. */
export const ACTIVATE_BACKUP_ACTION = "activate backup";

/** Undefined if the node may acknowledge writes. */
export function refusalOf(archive: LogArchive | undefined): ReplicationError | undefined {
  const refusal = archive?.writeRefusal();
  if (refusal === undefined) return undefined;
  const hint = "the write was not applied; send it to the instance that owns the backup";
  return new ReplicationError("NO_LEADER", refusal, { hint });
}

/** BK-17: every entry waits for the activation, except those of a program's setup. */
export function ownershipOf(archive: LogArchive): WriteCondition {
  return {
    check: () => (archive.holdsWrites ? "hold" : "pass"),
    reason: () => "the previous instance to hand the backup over",
    appliesTo: ({ routing }) => !routing?.isSetup,
    onHold: (end) => archive.activate(end),
  };
}

/** The continuous backup of a node. Only the first write after a handover waits for it. */
export interface LogArchive {
  /** Resolves when `writeRefusal` is known. */
  start(): Promise<void>;
  /** Why the node must not acknowledge writes; undefined if it may. */
  writeRefusal(): string | undefined;
  /** Whether writes must wait for `activate`. */
  readonly holdsWrites: boolean;
  /** Calls `resume`, in the order of the calls, once the node accepts or refuses writes. */
  activate(resume: () => void): void;
  /** Requests a snapshot, because replaying the log no longer reproduces the state. */
  stateModified(): void;
  /** Called when the node has gained or lost leadership. */
  leadershipChanged(view: CoreView): void;
  /** The entries that may not be archived yet, for a compaction up to `target`. */
  logHold(target: number): LogHold;
  health(): BackupHealth;
  /**
   * Archives the remaining entries, for at most `timeoutMs`.
   * @throws ReplicationError `STORAGE_FAILED` if the node's replacement would lack some
   */
  stop(timeoutMs: number): Promise<void>;
}
