import type { LogIndex, Position } from "../../base/index.ts";
import type { Logger } from "../../runtime/index.ts";
import type { ReplicationLimits } from "../limits.ts";
import type { CompactionCause } from "../mode/log-retention.ts";
import type { LogStore, StateMachine } from "../ports/index.ts";

export interface CompactorDeps {
  readonly log: LogStore;
  readonly stateMachine: StateMachine;
  readonly limits: ReplicationLimits;
  readonly logger: Logger;
  /**
   * Lets the replication mode (such as Raft) save any state that exists only in the log entries
   * about to be dropped. Returns the index up to which the log may be compacted.
   */
  beforeCompaction(upTo: LogIndex): Promise<LogIndex>;
  /** Lowers the target of a compaction to keep the entries that are held. */
  compactable(target: number, cause: CompactionCause): LogIndex;
  cut(base: Position): void;
  /**
   * Checks whether the state machine has lost applied entries. Called before compaction relies on
   * the state machine's durable position.
   */
  detectRollback(): Promise<void>;
}

/**
 * Minimum log size for compaction on a nearly full disk. Compacting a smaller log would free too
 * little space.
 */
const RECLAIM_LOG_BYTES_MIN = 1024 * 1024;
/** The average size of an entry from which `bulkLogBytesMax` applies. */
const BULK_ENTRY_BYTES = 8 * 1024;
/** A smaller load stays in the log, which can then still repair the state. */
const LOAD_BYTES_MIN = 4 * 1024 * 1024;

/** The admin action by which a state machine reports that it has installed a load from the log. */
export const LOAD_INSTALLED_ACTION = "load installed";

/** Drops the log's oldest segments once the state machine holds them durably (FC-039). */
export class Compactor {
  readonly #deps: CompactorDeps;
  #waiting = 0;
  #last: Promise<unknown> = Promise.resolve();
  #ended = false;
  /** The part of the log that was closed for its size, and is dropped once its state is durable. */
  #closed = { index: 0, bytes: 0 };
  /** The last index of the segment that was closed to free space. */
  #closedForSpace = 0;

  constructor(deps: CompactorDeps) {
    this.#deps = deps;
  }

  /** Compacts if enough entries can be removed. Never rejects. */
  async compactIfDue(): Promise<void> {
    const { limits } = this.#deps;
    if (this.#waiting > 0 || this.#ended) return;
    try {
      await this.#serialized(() =>
        this.#isBulkDue || this.#closed.index >= this.#deps.log.firstIndex
          ? this.#compactBulk()
          : this.#compact(limits.compactionThresholdEntries),
      );
    } catch (error) {
      this.#logFailure(error);
    }
  }

  /**
   * Frees space on a nearly full disk by dropping all applied entries that are not held, including
   * the trailing ones. Never rejects.
   * @param isRetry - closes no further segment
   */
  async freeDiskSpace(cause: CompactionCause, isRetry = false): Promise<void> {
    const { log, stateMachine } = this.#deps;
    if (this.#waiting > 0 || this.#ended || log.sizeBytes < RECLAIM_LOG_BYTES_MIN) return;
    try {
      await this.#serialized(async () => {
        if (!isRetry) {
          await stateMachine.flush();
          await log.beginSegment?.();
          this.#closedForSpace = log.last.index;
        } else if ((await stateMachine.durablePosition()).index < this.#closedForSpace)
          await stateMachine.flush();
        await this.#compact(1, 0, cause);
      });
    } catch (error) {
      this.#logFailure(error);
    }
  }

  /**
   * Flushes the state machine and compacts the log, regardless of the threshold.
   * @returns the state machine's durable position
   */
  now(): Promise<Position> {
    return this.#serialized(async () => {
      await this.#deps.stateMachine.flush();
      await this.#compact(1);
      return this.#deps.stateMachine.durablePosition();
    });
  }

  /**
   * Closes the log so far. Routine compaction then drops it without trailing entries, as soon as no
   * member or backup holds it. A new member copies a snapshot instead of repeating the load.
   */
  async closeLoad(): Promise<void> {
    if (this.#ended || this.#deps.log.sizeBytes < LOAD_BYTES_MIN) return;
    await this.#serialized(() => this.#close()).catch((error) => this.#logFailure(error));
  }

  /** Waits for the run in progress. */
  async idle(): Promise<void> {
    await this.#last;
  }

  /** Stops background compaction and waits for the run in progress. */
  async end(): Promise<void> {
    this.#ended = true;
    await this.#last;
  }

  get #isBulkDue(): boolean {
    const { log, limits } = this.#deps;
    if (!limits.bulkLogBytesMax) return false;
    const isClosed = this.#closed.index >= log.firstIndex;
    const bytes = log.sizeBytes - (isClosed ? this.#closed.bytes : 0);
    const entries = log.last.index - Math.max(this.#closed.index, log.base.index);
    return bytes >= Math.max(limits.bulkLogBytesMax, BULK_ENTRY_BYTES * entries);
  }

  /** Does not flush the state machine, because a load is faster in long transactions. */
  async #compactBulk(): Promise<void> {
    const { log } = this.#deps;
    if (this.#isBulkDue) await this.#close();
    const { sizeBytes } = log;
    await this.#compact(0, 0);
    this.#closed.bytes -= Math.max(0, sizeBytes - log.sizeBytes);
  }

  async #close(): Promise<void> {
    const { log } = this.#deps;
    this.#closed = { index: log.last.index, bytes: log.sizeBytes };
    await log.beginSegment?.();
  }

  #logFailure(error: unknown): void {
    this.#deps.logger.log("warn", "compaction_failed", `Log compaction failed: ${String(error)}`);
  }

  #serialized<T>(body: () => Promise<T>): Promise<T> {
    this.#waiting += 1;
    const run = this.#last.then(body).finally(() => {
      this.#waiting -= 1;
    });
    this.#last = run.catch(() => {});
    return run;
  }

  async #compact(
    entriesMin: number,
    trailingEntries = this.#deps.limits.trailingEntries,
    cause: CompactionCause = "routine",
  ): Promise<void> {
    const { log, stateMachine } = this.#deps;
    await this.#deps.detectRollback();
    const durable = await stateMachine.durablePosition();
    const upTo = durable.index - trailingEntries;
    if (upTo - log.firstIndex < entriesMin) return;
    const released = this.#deps.compactable(upTo, cause);
    if (released < log.firstIndex) return;
    const allowed = await this.#deps.beforeCompaction(released);
    if (allowed < log.firstIndex) return;
    await log.truncatePrefix(allowed);
    this.#deps.cut(log.base);
  }
}
