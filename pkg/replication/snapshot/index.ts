/**
 * Snapshot transfer between nodes, and the snapshot file format (`container.ts`).
 *
 * A transfer is a resumable go-back-N protocol with a sliding window. The sender and the receiver
 * are pure state machines in `core/`; the replication mode decides when to send and whether to
 * install.
 *
 * Invariants:
 * - A chunk is acknowledged only after the receiver has synced it.
 * - The sender holds at most one window of chunks in memory.
 * - Chunks of different snapshots never mix: an offer id always denotes the same bytes.
 * - A snapshot is installed only after it is durable and its SHA-256 matches.
 *
 * The sender offers a snapshot, and the receiver responds with the first chunk that it needs. The
 * sender streams chunks into the receiver's staging file, then sends the SHA-256 and polls until
 * the snapshot is installed. After a lost message it repeats the offer and resumes from the
 * acknowledged chunk.
 */

export { decodeSnapshot, encodeSnapshot } from "./container.ts";
export { SNAPSHOT_LIMITS, type SnapshotLimits } from "./core/limits.ts";
export { removeIncrementally } from "./remove-incrementally.ts";
export { toSnapshotFile } from "./snapshot-file.ts";
export { type ReceivedSnapshot, SnapshotReceiver } from "./snapshot-receiver.ts";
export {
  SnapshotSender,
  type SnapshotSenderDeps,
  type TransferOutcome,
} from "./snapshot-sender.ts";
export {
  type IncomingSnapshot,
  SnapshotTransfers,
  type SnapshotTransfersDeps,
  type SnapshotTransfersHost,
} from "./transfers.ts";
