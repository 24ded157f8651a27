import type { LogIndex, NodeId, Position, Term } from "../../base/index.ts";
import {
  onSendRequested,
  onSent,
  type Progress,
  termAt,
  toProbe,
  type WindowLimits,
} from "../progress/index.ts";
import { type LogTurn, setPeer } from "./turn.ts";

/**
 * An instruction from the protocol logic to the driver, which performs its I/O: read the log
 * entries `from` to `upTo` and send them to a follower. The driver sends as many as `bytesMax` and
 * `entriesMax` allow, but at least one, and then reports the result as `EntriesSent`.
 */
export interface SendEntries {
  readonly kind: "send_entries";
  readonly to: NodeId;
  readonly term: Term;
  /** Position of the entry before `from`. */
  readonly prev: Position;
  readonly from: LogIndex;
  readonly upTo: LogIndex;
  readonly bytesMax: number;
  readonly entriesMax: number;
  readonly commit: LogIndex;
}

/**
 * The driver's synchronous report of which entries it sent for a `SendEntries` instruction. Nothing
 * was sent if `upTo` is below the first requested index.
 */
export interface EntriesSent {
  readonly kind: "sent";
  readonly to: NodeId;
  readonly term: Term;
  readonly upTo: LogIndex;
  readonly bytes: number;
  readonly compacted: boolean;
}

/** Limits on the size of one append message and on the in-flight window. */
export interface SendingLimits extends WindowLimits {
  readonly appendBytesMax: number;
  /** Maximum number of entries in one append message. Unlimited if undefined. */
  readonly batchEntriesMax?: number;
}

interface SendingTurn {
  readonly s: LogTurn["s"] & {
    lead: { readonly peers: ReadonlyMap<NodeId, { readonly progress: Progress }> } | null;
  };
  readonly options: { readonly limits: SendingLimits };
  readonly effects: { push(effect: SendEntries): unknown };
}

/**
 * Instructs the driver to send the next entries to the follower `to`. The caller must have checked
 * that flow control allows another message (`maySend`).
 * @returns false if the preceding entry was compacted, so that the follower needs a snapshot
 */
export function requestEntries(turn: SendingTurn, to: NodeId, progress: Progress): boolean {
  const { s, options } = turn;
  const { appendBytesMax, batchEntriesMax } = options.limits;
  const index = (progress.next - 1) as LogIndex;
  const term = termAt(s.log, index);
  if (term === undefined) return false;
  setPeer(turn, to, { progress: onSendRequested(progress, s.now) });
  turn.effects.push({
    kind: "send_entries",
    to,
    term: s.hard.term,
    prev: { index, term },
    from: progress.next,
    upTo: s.log.last,
    bytesMax: appendBytesMax,
    entriesMax: batchEntriesMax ?? Number.POSITIVE_INFINITY,
    commit: s.hard.commit,
  });
  return true;
}

/**
 * Updates a follower's progress after the driver's attempt to send it entries. @returns true if
 * entries were sent, so that more may follow immediately
 */
export function markSent(turn: SendingTurn, input: EntriesSent): boolean {
  const { s } = turn;
  const progress = s.lead?.peers.get(input.to)?.progress;
  if (progress === undefined || input.term !== s.hard.term) return false;
  if (input.compacted) {
    // The requested entries were just compacted out of the log. Pause sending to this follower
    // until the driver reports the new start of the log.
    setPeer(turn, input.to, { progress: { ...toProbe(progress), paused: true } });
    return false;
  }
  const sent = { upTo: input.upTo, bytes: input.bytes, at: s.now };
  setPeer(turn, input.to, { progress: onSent(progress, sent) });
  return input.upTo >= progress.next;
}
