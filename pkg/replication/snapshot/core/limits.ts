import { invariant } from "../../../base/index.ts";

const KIB = 1024;

/** Maximum size, as JSON, of the cluster membership that is sent with a snapshot. */
export const CONFIG_BYTES_MAX = 64 * KIB;

/** Limits of a snapshot transfer. A tick is about 100 ms. */
export interface SnapshotLimits {
  /** Payload size of the chunks that the sender produces. */
  readonly chunkBytes: number;
  /** Largest chunk that a receiver accepts. */
  readonly chunkBytesMax: number;
  /** Unacknowledged bytes in flight; also the sender's memory limit. */
  readonly windowBytes: number;
  /** Maximum number of attempts to send a chunk that keeps arriving corrupt. */
  readonly attemptsMax: number;
  /** Maximum number of times that one transfer restarts with a new snapshot. */
  readonly restartsMax: number;
  /**
   * Delay, in ticks, before the sender repeats the request that starts a transfer (`offer`) or ends
   * it (`finish`).
   */
  readonly retryTicks: number;
  /** The sender fails the transfer after this many ticks without progress. */
  readonly stallTicksMax: number;
  /** The receiver discards a partial snapshot after this many ticks without a message. */
  readonly idleTicksMax: number;
  /**
   * Maximum number of responses that the receiver may hold back while it waits for the received
   * chunks to be fsynced.
   */
  readonly waitingMax: number;
  /** Timeout of one request. */
  readonly callTimeoutMs: number;
}

export const SNAPSHOT_LIMITS: SnapshotLimits = {
  chunkBytes: 64 * KIB,
  chunkBytesMax: KIB * KIB,
  windowBytes: 4 * KIB * KIB,
  attemptsMax: 5,
  restartsMax: 3,
  retryTicks: 5,
  stallTicksMax: 300,
  idleTicksMax: 3_000,
  waitingMax: 256,
  callTimeoutMs: 10_000,
};

export function checkSnapshotLimits(limits: SnapshotLimits): void {
  for (const [name, value] of Object.entries(limits)) {
    invariant(Number.isSafeInteger(value) && value >= 1, `${name} is a positive integer`);
  }
  invariant(limits.chunkBytes <= limits.chunkBytesMax, "chunkBytes is at most chunkBytesMax");
  invariant(limits.chunkBytes <= limits.windowBytes, "a chunk fits the window");
  invariant(windowChunks(limits) <= limits.waitingMax, "a window of responses can wait for a sync");
  invariant(limits.retryTicks < limits.stallTicksMax, "the sender retries before it times out");
  invariant(limits.stallTicksMax < limits.idleTicksMax, "the sender times out before the receiver");
}

export function windowChunks(limits: SnapshotLimits): number {
  return Math.floor(limits.windowBytes / limits.chunkBytes);
}
