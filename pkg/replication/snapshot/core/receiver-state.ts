import { invariant, type LogIndex, type Term } from "../../../base/index.ts";
import type { SnapshotLimits } from "./limits.ts";
import { chunkCount, type Refusal, type SnapshotOffer, type SnapshotReply } from "./messages.ts";

/** Identifies a request that is waiting for its response. */
export type Ticket = number;

export type ReceiverInput =
  /**
   * Input at startup: a staging file (the partly or fully received snapshot) was found on disk.
   * Carries its number of valid chunks, and whether it is complete and verified.
   */
  | {
      readonly kind: "recovered";
      readonly offer: SnapshotOffer;
      readonly chunks: number;
      readonly isComplete: boolean;
    }
  /**
   * The node has seen the leader term `term`. Transfers from senders with an older term are
   * refused.
   */
  | { readonly kind: "term"; readonly term: Term }
  | {
      readonly kind: "offer";
      readonly ticket: Ticket;
      readonly offer: SnapshotOffer;
      readonly applied: LogIndex;
      readonly hasFreeSpace: boolean;
    }
  /**
   * A chunk arrived. `check` is the result of verifying its checksums, which is done only for the
   * next expected chunk. `foreign` means that the chunk is intact, but the sender's cumulative
   * checksum does not match the chunks received so far.
   */
  | {
      readonly kind: "chunk";
      readonly ticket: Ticket;
      readonly id: string;
      readonly index: number;
      readonly check: "intact" | "corrupt" | "foreign";
    }
  /** An fsync completed: the first `chunks` chunks are durable. */
  | { readonly kind: "synced"; readonly id: string; readonly chunks: number }
  | { readonly kind: "finish"; readonly ticket: Ticket; readonly id: string }
  /** The SHA-256 has been checked. If it matched, the snapshot is durable. */
  | { readonly kind: "verified"; readonly id: string; readonly intact: boolean }
  | { readonly kind: "installed"; readonly id: string }
  | { readonly kind: "install_failed"; readonly id: string }
  /** A write or fsync failed, so the staging file is unusable. */
  | { readonly kind: "stage_failed"; readonly id: string }
  | { readonly kind: "abort"; readonly ticket: Ticket; readonly id: string }
  | { readonly kind: "tick" };

export type ReceiverEffect =
  /**
   * Create an empty staging file for the snapshot that the sender announced, replacing any previous
   * file.
   */
  | { readonly kind: "begin"; readonly offer: SnapshotOffer }
  /** Write the chunk that has just arrived to the staging file. */
  | { readonly kind: "write"; readonly index: number }
  | { readonly kind: "sync"; readonly id: string; readonly chunks: number }
  /**
   * Verify the staging file against the SHA-256 in the sender's end-of-transfer request, and make
   * the file durable.
   */
  | { readonly kind: "verify"; readonly id: string }
  /**
   * The snapshot is ready to install. The caller reports the outcome with an `installed` or
   * `install_failed` input.
   */
  | { readonly kind: "received"; readonly offer: SnapshotOffer }
  /** Delete the staging file. */
  | { readonly kind: "discard"; readonly reason: Refusal | "installed" | "expired" }
  | { readonly kind: "reply"; readonly ticket: Ticket; readonly reply: SnapshotReply };

/**
 * A request that is answered once chunk `index` is durable. The request that starts a transfer has
 * index -1, and is answered once the empty staging file is durable.
 */
interface Waiting {
  readonly ticket: Ticket;
  readonly index: number;
}

/**
 * The state of the incoming snapshot transfer. Its chunk counts satisfy 0 <= `durable` <= `written`
 * <= the snapshot's total.
 */
export interface Transfer {
  readonly offer: SnapshotOffer;
  readonly phase: "receiving" | "verifying" | "installing";
  readonly written: number;
  readonly durable: number;
  readonly syncing: boolean;
  /** Requests whose response waits for an fsync. */
  readonly waiting: readonly Waiting[];
  /** The sender's end-of-transfer requests that wait for the SHA-256 verification. */
  readonly finishRequests: readonly Ticket[];
  /** Number of times that the next expected chunk has arrived corrupt. */
  readonly attempts: number;
  /** Ticks since the last message. */
  readonly idleTicks: number;
}

export interface ReceiverState {
  readonly limits: SnapshotLimits;
  /** The highest term seen; never decreases. */
  readonly term: Term;
  readonly transfer: Transfer | null;
  /** The outcome of the previous transfer, for a sender that retries. */
  readonly last: { readonly id: string; readonly installed: boolean } | null;
}

export interface ReceiverStep {
  readonly state: ReceiverState;
  readonly effects: readonly ReceiverEffect[];
}

export function newReceiver(term: Term, limits: SnapshotLimits): ReceiverState {
  return { limits, term, transfer: null, last: null };
}

/**
 * Checks the invariants of the receiver's state.
 * @throws InvariantViolation
 */
export function assertReceiver({ limits, term, transfer }: ReceiverState): void {
  if (transfer === null) return;
  const { offer, written, durable, waiting, finishRequests, attempts } = transfer;
  invariant(offer.term <= term, "the offer's term is at most the highest term");
  invariant(0 <= durable && durable <= written, "0 <= durable <= written");
  invariant(written <= chunkCount(offer), "no chunk beyond the end");
  invariant(
    waiting.length + finishRequests.length <= limits.waitingMax,
    "pending responses are bounded",
  );
  invariant(
    waiting.every(({ index }) => index < written),
    "a request only waits for a written chunk",
  );
  invariant(attempts < limits.attemptsMax, "retries of a corrupt chunk are bounded");
  if (transfer.phase === "receiving") return;
  invariant(durable === chunkCount(offer), "only a complete, durable snapshot is verified");
  invariant(waiting.length === 0, "no request waits for a sync after the last chunk");
}
