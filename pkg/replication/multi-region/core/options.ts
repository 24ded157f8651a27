import { invariant, type RegionId } from "../../../base/index.ts";

export interface RegionCoreOptions {
  readonly self: RegionId;
  /**
   * Maximum time that changes wait for a batch to fill before they are sent. All times in these
   * options are in timer ticks.
   */
  readonly batchTicks: number;
  /** A batch with this many changes is sent without waiting for `batchTicks`. */
  readonly batchChanges: number;
  readonly messageChangesMax: number;
  readonly messageCharsMax: number;
  /** Maximum unacknowledged messages per region. */
  readonly windowMax: number;
  /** Maximum number of Raft proposals in flight that carry changes received from one region. */
  readonly proposalsMax: number;
  /** Initial retry delay for an unreachable region. It doubles up to `backoffTicksMax`. */
  readonly backoffTicks: number;
  readonly backoffTicksMax: number;
  /**
   * If a receiver lacks a change from a third region, this region
   * waits this long for it to arrive directly, then relays it.
   */
  readonly relayTicks: number;
  /**
   * Minimum interval between messages that carry only a version vector, and between the log entries
   * that record such vectors.
   */
  readonly reportTicks: number;
  /** Maximum number of requests that may wait at once for another region to acknowledge a write. */
  readonly waitsMax: number;
}

/** @throws InvariantViolation when the options contradict each other */
export function checkRegionOptions(options: RegionCoreOptions): void {
  const { batchChanges, messageChangesMax, backoffTicks, backoffTicksMax } = options;
  invariant(batchChanges >= 1, "a batch has at least one change");
  invariant(messageChangesMax >= batchChanges, "a message holds a batch");
  invariant(options.windowMax >= 1, "the window holds at least one message");
  invariant(options.proposalsMax >= 1, "at least one proposal may be in flight");
  invariant(
    backoffTicks >= 1 && backoffTicksMax >= backoffTicks,
    "the backoff is positive and within its maximum",
  );
  invariant(
    options.reportTicks >= 1 && options.relayTicks >= 1,
    "the report and relay intervals are positive",
  );
}
