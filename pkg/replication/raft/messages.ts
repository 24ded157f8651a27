import type { LogIndex, Term } from "../../base/index.ts";
import type { SendEntries } from "../core/sending.ts";
import type { Entry } from "../ports/index.ts";

/**
 * The messages between Raft nodes, as plain data; the sender's id is passed separately. Any message
 * may be lost, duplicated, delayed or reordered. `term` is the sender's current term. `disk` is the
 * sender's disk id, which is generated with each data directory, so a wiped node does not count
 * toward quorums.
 */
export type RaftMessage =
  | VoteRequest
  | VoteResponse
  | Append
  | AppendResponse
  | Heartbeat
  | HeartbeatResponse
  | ReadIndex
  | ReadIndexResponse
  | TimeoutNow
  | Forget;

/** Wire type 1, or 26 for a pre-vote. `forTerm` is the term that the candidate would lead. */
export interface VoteRequest {
  readonly kind: "vote_request";
  readonly term: Term;
  readonly forTerm: Term;
  /** Asks whether the vote would be granted, without changing the voter's state. */
  readonly preVote: boolean;
  /** The election is part of a leadership transfer, so leader stickiness does not apply. */
  readonly transfer: boolean;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** Log index of the candidate's newest membership configuration. */
  readonly configIndex: LogIndex;
}

/**
 * Why a vote was rejected:
 * - `log_behind`: the voter's log is more up to date.
 * - `leader_active`: leader stickiness; the voter had recent leader contact.
 * - `removed`: a committed configuration, at least as new as the candidate's, does not include it.
 * - `already_bootstrapped`: the candidate is bootstrapping a cluster that already exists.
 * - `voted`: the voter chose another candidate in this term.
 * - `stale`: the term is over.
 * - `lost`: the voter lost acknowledged entries.
 */
export type VoteRefusal =
  "log_behind" | "leader_active" | "removed" | "already_bootstrapped" | "voted" | "stale" | "lost";

/** Wire type 2, or 27 for a pre-vote. `forTerm` and `preVote` echo the request. */
export interface VoteResponse {
  readonly kind: "vote_response";
  readonly term: Term;
  readonly forTerm: Term;
  readonly preVote: boolean;
  readonly granted: boolean;
  readonly refusal: VoteRefusal | null;
  readonly disk: string;
  /** In a granted vote: how long an earlier leader's tasks may still run. */
  readonly taskDelayMs?: number;
}

/** Wire type 3 with entries. `entries[i].index === prevIndex + 1 + i`. */
export interface Append {
  readonly kind: "append";
  readonly term: Term;
  readonly prevIndex: LogIndex;
  readonly prevTerm: Term;
  readonly entries: readonly Entry[];
  readonly commit: LogIndex;
}

export function toAppend(effect: SendEntries, entries: readonly Entry[]): Append {
  const { term, prev, commit } = effect;
  return { kind: "append", term, prevIndex: prev.index, prevTerm: prev.term, entries, commit };
}

/**
 * Wire type 4. On success, the log matches the leader's and is durable up to `matchIndex`. On
 * rejection, `prevIndex` echoes the request, `conflictTerm` is the term found there (null if the
 * log is shorter), and `conflictIndex` is the first index of that term or the index after the last
 * entry.
 */
export type AppendResponse =
  | {
      readonly kind: "append_response";
      readonly term: Term;
      readonly success: true;
      readonly matchIndex: LogIndex;
      readonly disk: string;
    }
  | {
      readonly kind: "append_response";
      readonly term: Term;
      readonly success: false;
      readonly prevIndex: LogIndex;
      readonly conflictIndex: LogIndex;
      readonly conflictTerm: Term | null;
      readonly disk: string;
    };

/**
 * A leader's heartbeat, sent as wire type 3 without entries. `prevIndex` is the index that the
 * follower acknowledged as durable, and `disk` is the disk id it had then (0 and null if it has
 * acknowledged nothing). The follower uses the two to detect that it lost entries. `round` is the
 * heartbeat's sequence number. `at` is the send time in the leader's timer ticks, echoed back to
 * renew the leader's read lease. `disk`, `round` and `at` are nested under the wire key `x`.
 */
export interface Heartbeat {
  readonly kind: "heartbeat";
  readonly term: Term;
  readonly prevIndex: LogIndex;
  readonly prevTerm: Term;
  readonly commit: LogIndex;
  readonly round: number;
  readonly at: number;
  readonly disk: string | null;
  /** How long the lease needs the follower to refuse votes. */
  readonly promiseMs?: number;
}

/**
 * The response to a heartbeat, sent as wire type 4. `matchIndex` repeats the last acknowledgement
 * in case it was lost. `verified` is the last index known to match the leader's log, durable or
 * not; the leader uses it to detect dropped appends. `round`, `at`, `verified` and `disk` are
 * nested under the wire key `x`.
 */
export interface HeartbeatResponse {
  readonly kind: "heartbeat_response";
  readonly term: Term;
  readonly round: number;
  readonly at: number;
  readonly matchIndex: LogIndex;
  readonly verified: LogIndex;
  /** False if this follower lost entries that it had acknowledged. */
  readonly intact: boolean;
  /** The sender's disk is too full for writes, so it should not become leader. */
  readonly diskFull?: true;
  /** The sender is shutting down, so it will not campaign. */
  readonly stopping?: true;
  /** How long the sender's state machine has kept work waiting. Omitted if 0. */
  readonly applyDelayMs?: number;
  /** Why the sender could not serve clients if it took over. */
  readonly unready?: string;
  /**
   * The sender refuses votes for `ms` in any case, and for `electionMs` unless the leader's host
   * refuses connections.
   */
  readonly promise?: { readonly ms: number; readonly electionMs: number } | undefined;
  readonly disk: string;
}

/** Wire type 38. A follower requests a read index from the leader. */
export interface ReadIndex {
  readonly kind: "read_index";
  readonly term: Term;
  readonly id: number;
  /** The leader may answer from its lease. */
  readonly lease?: true;
}

/** Wire type 39. `index` is null if the responder could not confirm its leadership. */
export interface ReadIndexResponse {
  readonly kind: "read_index_response";
  readonly term: Term;
  readonly id: number;
  readonly index: LogIndex | null;
}

/** Wire type 42. Tells the target of a leadership transfer to campaign immediately. */
export interface TimeoutNow {
  readonly kind: "timeout_now";
  readonly term: Term;
}

/** Wire type 40. Tells a node that the committed configuration at `configIndex` removed it. */
export interface Forget {
  readonly kind: "forget";
  readonly term: Term;
  readonly configIndex: LogIndex;
}
