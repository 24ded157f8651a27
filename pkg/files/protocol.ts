/** What the node's thread and the thread of the files say to each other. */

import type { LeaseMemory, LentGrant } from "../replication/driver/read-lease.ts";
import type { LogLevel } from "../runtime/index.ts";
import type { FilesEntry } from "../sqlite/format/files.ts";
import type { FileSettings } from "./listed-paths.ts";

export interface FilesSetup extends FileSettings {
  readonly replica: string;
  /** The free disk space below which the node refuses writes. */
  readonly reserveBytes: number;
  /** The variable, with its value, by which the application's processes are found. */
  readonly mark: string;
}

export interface SendOptions {
  /** Only this node, as the leader of that term, may append the entry. */
  readonly term: number | undefined;
  /** A commit or a response waits for it. */
  readonly isAwaited: boolean;
}

/** The held output of one instance. */
export interface OutputSetup {
  readonly token: string;
  /** Of the leadership in which the instance starts. */
  readonly term: number;
  /** Of its `OutputState`. */
  readonly memory: BigInt64Array;
}

/** The rest of the node's read lease, if it has one. */
export interface Leadership {
  readonly memory: LeaseMemory | undefined;
  readonly lent: LentGrant | undefined;
}

export interface FilesHost {
  /** Resolves when the entry is committed, and this node's replica shows it. */
  send(entry: FilesEntry, bytes: Uint8Array, options: SendOptions): Promise<void>;
  /** Continues the processes that a cut has suspended, unless the supervisor has too. */
  resume(pids: readonly number[]): Promise<void>;
  /** A change cannot be logged, so the instance must end. */
  fail(cause: string): void;
  /** An operator has replaced a file that the instance uses. */
  restart(): void;
  /** FS-13: the replica needs a snapshot. */
  reportCorruption(finding: string): void;
  /** Resolves when the replica is not being replaced. */
  whenReadable(): Promise<void>;
  /** @returns undefined unless this node has served a `LEADER` read as the leader of that term */
  confirmLeadership(term: number): Promise<Leadership | undefined>;
  report(status: MemberStatus): void;
  log(level: LogLevel, event: string, message: string): void;
}

/**
 * - `unwritable`: the disk lacks the log's version.
 * - `skipped`: the log lacks the disk's version.
 * - `torn`: the log has a reading during which an outside process was changing the file.
 * - `unwatched`: only scans find the changes in this directory.
 * - `slow`: this database has a rollback journal, and is read whole for each cut.
 */
export interface Fault {
  readonly kind: "unwritable" | "skipped" | "torn" | "unwatched" | "slow";
  readonly path: string;
  readonly cause: string;
  /** The replica is at fault, and not the disk. */
  readonly isCorrupt?: true;
}

export interface Transfer {
  readonly path: string;
  readonly doneBytes: number;
  readonly totalBytes: number;
}

export interface Progress {
  transfer: Transfer | null;
  /** The longest time for which a cut has suspended the application, since the node started. */
  longestSuspensionMs: number;
  /** How often a scan has found content that the cuts had missed, since the node started. */
  missedChanges: number;
}

export interface MemberStatus extends Readonly<Progress> {
  /** Of the log. */
  readonly count: number;
  readonly bytes: number;
  /** The paths that wait to be published or written, and the wait of the oldest. */
  readonly pending: number;
  readonly lagMs: number;
  readonly oldest: string | null;
  /** The first few of each kind. */
  readonly faults: readonly Fault[];
  readonly faultCounts: Readonly<Partial<Record<Fault["kind"], number>>>;
  /** The sets that hold content which the log has never had. */
  readonly setAside: readonly string[];
}
