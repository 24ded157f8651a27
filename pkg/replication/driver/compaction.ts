import type { LogIndex, Position } from "../../base/index.js";
import type { Logger } from "../../runtime/index.js";
import type { ReplicationLimits } from "../limits.js";
import type { LogStore, StateMachine } from "../ports/index.js";

export interface CompactionParts {
  readonly log: LogStore;
  readonly stateMachine: StateMachine;
  readonly limits: ReplicationLimits;
  readonly logger: Logger;
  /**
   * Lets the mode save state that only the log holds. Returns the index up to which it may be
   * compacted.
   */
  beforeCut(upTo: LogIndex): Promise<LogIndex>;
  cut(base: Position): void;
  /** Detects a state machine rollback. Called before its durable position is trusted. */
  noticeFallback(): Promise<void>;
}

/** A smaller log is not compacted to free disk space. */
const LOG_BYTES_WORTH_DROPPING = 1024 * 1024;

/** Drops the log's oldest segments once the state machine holds them durably (FC-039). */
export class Compaction {
  readonly #parts: CompactionParts;
  #waiting = 0;
  #last: Promise<unknown> = Promise.resolve();
  #ended = false;

  constructor(parts: CompactionParts) {
    this.#parts = parts;
  }

  /** Compacts if enough entries can be removed. Never rejects. */
  async tend(): Promise<void> {
    const { limits, logger } = this.#parts;
    if (this.#waiting > 0 || this.#ended) return;
    try {
      await this.#inTurn(() => this.#cut(limits.compactionThresholdEntries));
    } catch (error) {
      logger.log("warn", "compaction_failed", `Log compaction failed: ${String(error)}`);
    }
  }

  /**
   * Frees space on a nearly full disk by dropping all applied entries, including the trailing ones
   * kept for lagging followers, which then need a snapshot. Never rejects.
   */
  async makeRoom(): Promise<void> {
    const { log, stateMachine, logger } = this.#parts;
    if (this.#waiting > 0 || this.#ended || log.sizeBytes < LOG_BYTES_WORTH_DROPPING) return;
    try {
      await this.#inTurn(async () => {
        await stateMachine.flush();
        await log.beginSegment?.();
        await this.#cut(1, 0);
      });
    } catch (error) {
      logger.log("warn", "compaction_failed", `Log compaction failed: ${String(error)}`);
    }
  }

  /**
   * Flushes the state machine and compacts the log, regardless of the threshold.
   * @returns the state machine's durable position
   */
  now(): Promise<Position> {
    return this.#inTurn(async () => {
      await this.#parts.stateMachine.flush();
      await this.#cut(1);
      return this.#parts.stateMachine.durablePosition();
    });
  }

  /** Stops background compaction and waits for the run in progress. */
  async end(): Promise<void> {
    this.#ended = true;
    await this.#last;
  }

  #inTurn<T>(body: () => Promise<T>): Promise<T> {
    this.#waiting += 1;
    const run = this.#last.then(body).finally(() => {
      this.#waiting -= 1;
    });
    this.#last = run.catch(() => {});
    return run;
  }

  async #cut(
    entriesMin: number,
    trailingEntries = this.#parts.limits.trailingEntries,
  ): Promise<void> {
    const { log, stateMachine } = this.#parts;
    await this.#parts.noticeFallback();
    const durable = await stateMachine.durablePosition();
    const upTo = durable.index - trailingEntries;
    if (upTo - log.firstIndex < entriesMin) return;
    const allowed = await this.#parts.beforeCut(upTo as LogIndex);
    if (allowed < log.firstIndex) return;
    await log.truncatePrefix(allowed);
    this.#parts.cut(log.base);
  }
}
