import type { JsonValue, LogIndex, Position, Term } from "../../../base/index.ts";

/**
 * The first message of a snapshot transfer, which describes the snapshot so that the receiver can
 * accept or refuse it. Two offers with the same id denote the same bytes.
 */
export interface SnapshotOffer {
  readonly id: string;
  /** The sender's term or fencing epoch. A receiver that knows a higher one refuses the offer. */
  readonly term: Term;
  /** The last log entry included in the snapshot. */
  readonly position: Position;
  readonly sizeBytes: number;
  /** The size of every chunk except the last. */
  readonly chunkBytes: number;
  /** Overwrite the receiver's state even if it has already applied `position`. */
  readonly force: boolean;
  /**
   * The cluster membership committed at `position`, opaque to this package; null if the replication
   * mode has none.
   */
  readonly config: JsonValue;
}

/** A request from the sender to the receiver. Each gets one response. */
export type SnapshotRequest =
  | { readonly kind: "offer"; readonly offer: SnapshotOffer }
  | {
      readonly kind: "chunk";
      readonly id: string;
      /** The zero-based index of the chunk within the snapshot. */
      readonly index: number;
      /** CRC32 of `bytes`. */
      readonly crc: number;
      /** Running CRC32 of the snapshot up to the end of this chunk. */
      readonly runningCrc: number;
      readonly bytes: Uint8Array;
    }
  /** Ends the transfer. `sha256` is the hexadecimal digest of the whole snapshot. */
  | { readonly kind: "finish"; readonly id: string; readonly sha256: string }
  | { readonly kind: "abort"; readonly id: string };

/**
 * Why a receiver refuses a request:
 * - `older_term`: it knows a higher term.
 * - `not_newer`: it has already applied the snapshot's position.
 * - `outdated`: it is receiving a newer snapshot.
 * - `busy`: it is installing a snapshot; retry later.
 * - `unknown`: it has no such transfer; offer again.
 * - `changed`: the id is known with different parameters.
 * - `foreign`: the chunk is valid but fails the running checksum.
 * - `corrupt`: a chunk was corrupt too often, or the SHA-256 does not match.
 * - `too_large`, `no_room`, `failed`: it cannot store or install the snapshot.
 * - `aborted`: the sender aborted the transfer.
 * - `replaced`: another offer superseded it.
 */
export const REFUSALS = [
  "older_term",
  "not_newer",
  "outdated",
  "busy",
  "unknown",
  "changed",
  "foreign",
  "corrupt",
  "too_large",
  "no_room",
  "failed",
  "aborted",
  "replaced",
] as const;
export type Refusal = (typeof REFUSALS)[number];

export type SnapshotReply =
  /** Chunks below `next` are durable at the receiver. */
  | { readonly kind: "ack"; readonly id: string; readonly next: number }
  /** Asks the sender to resend from chunk `next`. Does not acknowledge the earlier chunks. */
  | {
      readonly kind: "resend";
      readonly id: string;
      readonly next: number;
      readonly reason: "gap" | "corrupt";
    }
  | { readonly kind: "installing"; readonly id: string }
  | { readonly kind: "installed"; readonly id: string }
  | {
      readonly kind: "refuse";
      readonly id: string;
      readonly reason: Refusal;
      /** For `older_term`: the receiver's term. */
      readonly term: Term;
      /** For `not_newer`: the receiver's applied index. */
      readonly index: LogIndex;
    };

export function chunkCount(offer: Pick<SnapshotOffer, "sizeBytes" | "chunkBytes">): number {
  return Math.ceil(offer.sizeBytes / offer.chunkBytes);
}

/** Payload size of the chunk at `index`, in bytes. */
export function chunkLength(
  offer: Pick<SnapshotOffer, "sizeBytes" | "chunkBytes">,
  index: number,
): number {
  return Math.min(offer.chunkBytes, offer.sizeBytes - index * offer.chunkBytes);
}

/** Whether both offers describe the same snapshot with the same chunk size. */
export function sameOffer(a: SnapshotOffer, b: SnapshotOffer): boolean {
  return (
    a.id === b.id &&
    a.term === b.term &&
    a.position.index === b.position.index &&
    a.position.term === b.position.term &&
    a.sizeBytes === b.sizeBytes &&
    a.chunkBytes === b.chunkBytes
  );
}
