import type { JsonValue, LogIndex } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import type { Clock } from "../../runtime/index.ts";
import type { CoreView } from "../core/effects.ts";
import { ReplicationError } from "../errors.ts";
import { type CompactionCause, compactableIndex, type LogHold } from "../mode/log-retention.ts";
import { type LogStore, type StateMachine, StateMachineError } from "../ports/index.ts";
import type { Compactor } from "./compactor.ts";
import type { DiskMonitor } from "./disk-monitor.ts";

/** An early compaction flushes the state machine, so the log must have grown by this much. */
const GROWTH_BYTES_MIN = 4 * 1024 * 1024;

export interface SpaceReclaimerDeps {
  readonly log: LogStore;
  readonly stateMachine: StateMachine;
  readonly compactor: Compactor;
  readonly disk: DiskMonitor;
  readonly clock: Clock;
  view(): CoreView;
  /** Whether the log or the state machine has run out of space. */
  isFull(): boolean;
  holds(target: number): readonly LogHold[];
}

/** Decides when the log and the state machine return disk space. */
export class SpaceReclaimer {
  readonly #deps: SpaceReclaimerDeps;
  /** The smallest size of the log since the last early compaction. */
  #logBytes = 0;
  #isCompactingEarly = false;
  /** Set while writes are refused for lack of space. */
  #outage: { readonly sinceMs: number; readonly lastIndex: number } | undefined;

  constructor(deps: SpaceReclaimerDeps) {
    this.#deps = deps;
  }

  /** Compacts the log by its number of entries, or early if it exceeds the spare disk space. */
  async tick(): Promise<void> {
    const { log, compactor, disk, view, clock } = this.#deps;
    if (disk.isLow || this.#deps.isFull()) {
      const { appliedIndex } = view();
      this.#outage ??= { sinceMs: clock.monotonicMs(), lastIndex: log.last.index };
      const isHeld = this.compactable(appliedIndex, "space") < appliedIndex;
      await compactor.freeDiskSpace("space", isHeld);
      return disk.refreshReusable();
    }
    this.#outage = undefined;
    await this.compactEarly();
    if (view().state !== "read_only") await compactor.compactIfDue();
  }

  /** Also called between ticks, because fast writes can fill a small disk within one interval. */
  async compactEarly(): Promise<void> {
    const { log, compactor, disk } = this.#deps;
    if (this.#isCompactingEarly) return;
    this.#logBytes = Math.min(this.#logBytes, log.sizeBytes);
    if (log.sizeBytes <= Math.max(disk.spareBytes(), GROWTH_BYTES_MIN)) return;
    this.#isCompactingEarly = true;
    await compactor.idle();
    // A segment usually ends with entries that were not yet applied when it was closed.
    const isRetry = log.sizeBytes < this.#logBytes + GROWTH_BYTES_MIN;
    if (!isRetry) this.#logBytes = log.sizeBytes;
    await compactor.freeDiskSpace("space", isRetry);
    // What remains after a segment was dropped needs a new attempt.
    if (log.sizeBytes < this.#logBytes) this.#logBytes = 0;
    this.#isCompactingEarly = false;
  }

  /** Runs the admin command. Never rejects. */
  async reclaim(): Promise<JsonValue | ReplicationError> {
    const { log, stateMachine, compactor, disk } = this.#deps;
    const logBytes = log.sizeBytes;
    try {
      await compactor.idle();
      await compactor.freeDiskSpace("reclaim");
      const { beforeBytes = 0, afterBytes = 0 } = (await stateMachine.reclaimSpace?.()) ?? {};
      await disk.refreshReusable();
      disk.check();
      return { before_bytes: logBytes + beforeBytes, after_bytes: log.sizeBytes + afterBytes };
    } catch (error) {
      if (error instanceof ReplicationError) return error;
      if (!(error instanceof StateMachineError && error.code === "STORAGE_FULL"))
        return new ReplicationError(
          "STORAGE_FAILED",
          `no space was reclaimed: ${messageOf(error)}`,
        );
      const hint = "delete data or free disk space, and run the command again";
      return new ReplicationError("CONFLICT", error.message, { hint });
    }
  }

  compactable(target: number, cause: CompactionCause): LogIndex {
    const { log, disk, holds, clock } = this.#deps;
    const outage = this.#outage;
    return compactableIndex({
      cause,
      target,
      holds: holds(target),
      lastIndex: log.last.index,
      logBytes: log.sizeBytes,
      bytesAfter: (index) => log.bytesAfter(index),
      spareBytes: disk.spareBytes(),
      outage: outage && { ...outage, durationMs: clock.monotonicMs() - outage.sinceMs },
    });
  }
}
