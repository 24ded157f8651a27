import type { FileSystem, Logger } from "../../runtime/index.ts";
import { type DiskCheck, FULL, lowDiskReason } from "../core/disk-conditions.ts";
import { isAbort } from "../core/effects.ts";
import { ReplicationError } from "../errors.ts";
import type { ReplicationLimits } from "../limits.ts";
import type { Write } from "../mode/tickets.ts";
import { unreservedBytes } from "../ports/disk-space.ts";
import type { Entry, StateMachine } from "../ports/index.ts";

/**
 * Assumed bytes of disk space per payload byte: a write goes to the WAL, the state machine's
 * journal and its data file.
 */
const DISK_BYTES_PER_BYTE = 3;
/**
 * Minimum free disk space for accepting a delete. With less, the delete could be logged and then
 * fail to apply.
 */
const DELETE_BYTES_MIN = 1024 * 1024;
/**
 * Free space is rechecked after this many written bytes, since other processes use the disk too.
 */
const DISK_CHECK_BYTES = 1024 * 1024;

export interface DiskMonitorDeps {
  readonly fileSystem: FileSystem;
  readonly logDirectory: string;
  /** The state machine's directory. If given, its volume is monitored too. */
  readonly dataDirectory?: string | undefined;
  /** Identifies commands that only delete, which are accepted on a nearly full disk. */
  readonly onlyDeletes?: ((payload: Uint8Array) => boolean) | undefined;
  /** Set if `onlyDeletes` may not know this state's commands, so that no message promises deletes. */
  readonly mayRefuseDeletes?: boolean | undefined;
  readonly stateMachine: StateMachine;
  readonly limits: ReplicationLimits;
  readonly logger: Logger;
}

/** Tracks the free space of a node's volumes, and admits the writes that fit. */
export class DiskMonitor {
  readonly #deps: DiskMonitorDeps;
  readonly #report: (check: DiskCheck) => void;
  readonly #onGrowth: () => void;
  /** Free space at the last check. Starts at 0, so that the first write triggers a check. */
  #freeBytes = 0;
  /**
   * Free bytes inside the state machine's files that new writes can reuse. Refreshed only while
   * disk space is low.
   */
  #reusableBytes = 0;
  /** Payload bytes written since the last free space check. */
  #bytesSinceCheck = 0;
  /**
   * Disk space, in bytes, that the largest refused write would have needed in addition to the
   * configured minimum of free space. The disk counts as nearly full until that much is available.
   */
  #bytesNeeded = 0;

  /** @param onGrowth - called when writes have caused a check of the free space */
  constructor(deps: DiskMonitorDeps, report: (check: DiskCheck) => void, onGrowth: () => void) {
    this.#onGrowth = onGrowth;
    this.#deps = deps;
    this.#report = report;
  }

  /**
   * DR-12: refuses writes that would use the disk reserve, the free space that is kept for
   * shutdown, startup and deletes.
   * @param pendingBytes - the payload of all unacknowledged writes of this node's client
   */
  admit(writes: readonly Write[], pendingBytes: number): readonly Write[] {
    const { limits, onlyDeletes } = this.#deps;
    const bytes = writes.reduce((sum, { payload }) => sum + payload.byteLength, 0);
    this.#bytesSinceCheck += bytes;
    if (limits.freeBytesMin === 0) return writes;
    const taken = Math.max(this.#bytesSinceCheck, pendingBytes);
    const isFresh = this.#bytesSinceCheck < DISK_CHECK_BYTES;
    if (isFresh && DISK_BYTES_PER_BYTE * taken <= this.spareBytes()) return writes;
    this.check();
    this.#onGrowth();
    const before = DISK_BYTES_PER_BYTE * Math.max(0, pendingBytes - bytes);
    let spare = this.spareBytes() - before;
    const hasSpaceToDelete = this.#freeBytes >= DELETE_BYTES_MIN;
    const reason = hasSpaceToDelete ? lowDiskReason(this.#refusesDeletes()) : FULL;
    const refused: Write[] = [];
    const deferred: Write[] = [];
    const fitting = writes.filter((write) => {
      const { payload } = write;
      const needed = DISK_BYTES_PER_BYTE * payload.byteLength;
      // Deletes wait for both of these entries.
      if (needed > spare && hasSpaceToDelete && (isAbort(write) || write.kind === "level"))
        return true;
      if (needed <= spare || (hasSpaceToDelete && onlyDeletes?.(payload) === true)) {
        // DR-40: a forwarded write that is refused is retried if the response is lost.
        if (write.call === undefined && refused.length > 0) {
          deferred.push(write);
          return false;
        }
        spare -= needed;
        this.#bytesSinceCheck += payload.byteLength;
        return true;
      }
      this.#bytesNeeded = Math.max(this.#bytesNeeded, needed);
      refused.push(write);
      return false;
    });
    if (refused.length > 0) {
      this.#report({ low: true, refusesDeletes: this.#refusesDeletes() });
      const error = new ReplicationError("OVERLOADED", reason, {
        retryAfterMs: limits.applyRetryMs,
      });
      for (const { onResult } of refused) onResult({ refused: error });
      const resend = new ReplicationError("NO_LEADER", `an earlier write was refused: ${reason}`);
      for (const { onResult } of deferred) onResult({ refused: resend });
    }
    return fitting;
  }

  /** DR-30: a follower admits no write, but its disk fills as fast as the leader's. */
  onReplicated(entries: readonly Entry[]): void {
    for (const { payload } of entries) this.#bytesSinceCheck += payload.byteLength;
    if (this.#deps.limits.freeBytesMin === 0 || this.#bytesSinceCheck < DISK_CHECK_BYTES) return;
    this.check();
    this.#onGrowth();
  }

  /**
   * Returns the bytes available to writes above the disk reserve (`freeBytesMin`). Reusable space
   * inside the state machine's files counts as free, but at least half of the reserve must be free
   * on the volume itself.
   */
  spareBytes(): number {
    const { freeBytesMin } = this.#deps.limits;
    const withReuse = this.#freeBytes + this.#reusableBytes - freeBytesMin;
    return Math.min(withReuse, this.#freeBytes - freeBytesMin / 2);
  }

  /** Whether writes are refused for lack of space. */
  get isLow(): boolean {
    return this.spareBytes() < this.#bytesNeeded;
  }

  check(): void {
    const { fileSystem, logDirectory, dataDirectory } = this.#deps;
    try {
      const folders = dataDirectory === undefined ? [logDirectory] : [logDirectory, dataDirectory];
      this.#freeBytes = Math.min(...folders.map((folder) => unreservedBytes(fileSystem, folder)));
    } catch (error) {
      this.#freeBytes = Number.POSITIVE_INFINITY;
      this.#deps.logger.log(
        "warn",
        "free_space_unknown",
        `Free space cannot be read: ${String(error)}`,
      );
    }
    this.#bytesSinceCheck = 0;
    const low = this.isLow;
    if (!low) this.#bytesNeeded = 0;
    this.#report({ low, refusesDeletes: this.#refusesDeletes() });
  }

  async refreshReusable(): Promise<void> {
    try {
      this.#reusableBytes = (await this.#deps.stateMachine.reusableBytes?.()) ?? 0;
    } catch {
      // The next apply hits the same state machine failure and stops the node.
    }
  }

  #refusesDeletes(): boolean {
    const { onlyDeletes, mayRefuseDeletes = false } = this.#deps;
    return onlyDeletes === undefined || mayRefuseDeletes || this.#freeBytes < DELETE_BYTES_MIN;
  }
}
