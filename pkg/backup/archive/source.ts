import type { Awaitable, Position } from "../../base/index.ts";
import type { History } from "../../replication/history/index.ts";
import type { BackupHealth } from "../../replication/index.ts";
import type { SnapshotReader } from "../../replication/ports/index.ts";
import type { Point, Range } from "../names.ts";

export interface SourceStatus {
  /** The last term in which this node was the leader; undefined if it has not led since its start. */
  readonly ledTerm: number | undefined;
  /** The term that the node is in now. */
  readonly term: number;
  readonly isLeader: boolean;
  /** The wall clock when this node was last the leader. */
  readonly ledUntilMs: number;
  readonly startedAtMs: number;
  /** The wall clock at the node's start, if it started without data and its log is complete. */
  readonly emptyAtMs: number | undefined;
  /** The oldest entry in the log. */
  readonly firstIndex: number;
  readonly appliedIndex: number;
  /** The last archived entry at which an operator chose a state that a replay may not reproduce. */
  readonly chosenIndex?: number | undefined;
  /** Whether every write that the node has accepted is applied or refused. */
  readonly isDrained?: boolean | undefined;
  /** Whether a write waits for the activation of the node's timeline. */
  readonly hasHeldWrites?: boolean | undefined;
  /** Whether an application's entries since the start can be replayed without its code. */
  readonly replaysWithoutCode?: boolean | undefined;
  /** How often the state has changed without a log entry since the start. */
  readonly modifications?: number | undefined;
}

/** Consecutive entries of one term, in the encoding of a segment. */
export interface PackedRange extends Omit<Range, "timeMs"> {
  readonly bytes: Uint8Array;
  /** One per entry, if the state machine records outcomes. */
  readonly outcomes?: readonly number[] | undefined;
}

export interface WritePermit extends Pick<BackupHealth, "ownership" | "replaceWith"> {
  /** Why the node does not own the backup. */
  readonly refusal?: string;
  /** Whether the backup has newer entries of the node's own database. */
  readonly isOutdated?: boolean;
  /** Whether writes wait until the node has activated its timeline. */
  readonly holdsWrites?: boolean;
}

export interface ArchiveProgress {
  /** False while another node is responsible for the backup. */
  readonly isActive: boolean;
  /** Why this node could not continue the backup after a restart or failover. */
  readonly rehearsalWarning?: string | undefined;
  readonly timeline: string | null;
  /** The last archived entry. */
  readonly archived: Point | null;
  /** The entries from this index on should stay in the log; null if all should. */
  readonly retainFrom: number | null;
  readonly snapshotAtMs: number | null;
  readonly error: string | null;
  /** True while the running program may be unable to replay the log from the newest snapshot. */
  readonly needsSnapshot?: boolean | undefined;
  /** Undefined if the last one stays in force. */
  readonly permit?: WritePermit | undefined;
  /** Whether the node has a claim, and so no acknowledged write that the backup lacks. */
  readonly hasClaim?: boolean | undefined;
  readonly warnings?: readonly string[] | undefined;
  /** The warnings about writes that only a superseded history has. */
  readonly leftBehind?: readonly string[] | undefined;
  /** On a former owner of the backup: the last entry of its log that is known to be there. */
  readonly formerIndex?: number | undefined;
  /** When the backup last held every committed write, if the archiver knows. */
  readonly completeAtMs?: number | undefined;
}

/** The node whose log is archived. It may be in another thread. */
export interface ArchiveSource {
  status(): Awaitable<SourceStatus>;
  /** The history of the whole log, with the timeline that this node writes even if it is empty. */
  history(): Awaitable<History>;
  /** The applied position, and any `digestHash` at it. Only committed entries are applied. */
  checkpoint(): Promise<Position & { readonly digest: string | undefined }>;
  /** The terms of entries; null for one that is not in the log or not applied. */
  termsAt(indexes: readonly number[]): Awaitable<readonly (number | null)[]>;
  /**
   * Reads at least one of the entries that follow `after`, up to `upTo`.
   * @returns undefined if the log does not contain `after`, because it was compacted or replaced
   */
  read(after: Pick<Point, "index" | "term">, upTo: number): Awaitable<PackedRange | undefined>;
  snapshot(): Promise<SnapshotReader>;
  report(progress: ArchiveProgress): void;
}
