import type { JsonValue, LogIndex } from "../../base/index.js";
import { messageOf } from "../../base/message-of.js";
import { ReplicationError } from "../errors.js";
import { type LogStore, type StateMachine, StateMachineError } from "../ports/index.js";
import type { PeerHealth } from "../replicator.js";
import type { Compactor } from "./compactor.js";
import type { DiskMonitor } from "./disk-monitor.js";
import type { CoreView } from "./effects.js";

/** An early compaction flushes the state machine, so the log must have grown by this much. */
const GROWTH_BYTES_MIN = 4 * 1024 * 1024;

export interface SpaceReclaimerDeps {
  readonly log: LogStore;
  readonly stateMachine: StateMachine;
  readonly compactor: Compactor;
  readonly disk: DiskMonitor;
  view(): CoreView;
  peers(): readonly PeerHealth[];
}

/** Decides when the log and the state machine return disk space. */
export class SpaceReclaimer {
  readonly #deps: SpaceReclaimerDeps;
  /** The smallest size of the log since the last early compaction. */
  #logBytes = 0;

  constructor(deps: SpaceReclaimerDeps) {
    this.#deps = deps;
  }

  /** Compacts the log by its number of entries, or early if it exceeds the spare disk space. */
  async tick(): Promise<void> {
    const { log, compactor, disk, view } = this.#deps;
    if (view().state === "read_only") {
      if (this.#replicatedIndex() === log.last.index) await compactor.freeDiskSpace(log.last.index);
      return disk.refreshReusable();
    }
    this.#logBytes = Math.min(this.#logBytes, log.sizeBytes);
    if (log.sizeBytes > Math.max(disk.spareBytes(), GROWTH_BYTES_MIN)) {
      await compactor.idle();
      // A segment usually ends with entries that were not yet applied when it was closed.
      const isRetry = log.sizeBytes < this.#logBytes + GROWTH_BYTES_MIN;
      if (!isRetry) this.#logBytes = log.sizeBytes;
      await compactor.freeDiskSpace(this.#replicatedIndex(), isRetry);
      // What remains after a segment was dropped needs a new attempt.
      if (log.sizeBytes < this.#logBytes) this.#logBytes = 0;
    }
    await compactor.compactIfDue();
  }

  /** Runs the admin command. Never rejects. */
  async reclaim(): Promise<JsonValue | ReplicationError> {
    const { log, stateMachine, compactor, disk } = this.#deps;
    const logBytes = log.sizeBytes;
    try {
      await compactor.idle();
      await compactor.freeDiskSpace(this.#replicatedIndex());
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

  /** A leader keeps what a peer lacks, because that peer may have no space for a snapshot. */
  #replicatedIndex(): LogIndex {
    const { log, view, peers } = this.#deps;
    const lags = view().isLeader ? peers().map(({ lag }) => lag ?? log.last.index) : [];
    return (log.last.index - Math.max(0, ...lags)) as LogIndex;
  }
}
