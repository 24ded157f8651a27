import { invariant, type LogIndex, type NodeId } from "../../../base/index.ts";
import { type EntriesSent, markSent, requestEntries } from "../../core/sending.ts";
import { leadershipOf, note, setPeer } from "../../core/turn.ts";
import type { Entry } from "../../ports/index.ts";
import {
  lastUpToTerm,
  maySend,
  onAcknowledged,
  onDisconnected,
  onRejected,
  termAt,
  toProbe,
  toSnapshot,
} from "../../progress/index.ts";
import type { AppendResponse } from "../messages.ts";
import { advanceCommit } from "./commit.ts";
import type { RaftInput } from "./effects.ts";
import { findVoter, includes } from "./membership.ts";
import { recordPeerContact } from "./peers.ts";
import { becomeFollower } from "./roles.ts";
import type { Peer, RaftState } from "./state.ts";
import type { Turn } from "./turn.ts";

type Of<Kind extends RaftInput["kind"]> = Extract<RaftInput, { kind: Kind }>;
type Rejection = Extract<AppendResponse, { success: false }>;

/** RA-24: sends a follower its next entries, if there are any and its in-flight window allows. */
export function replicateTo(turn: Turn, to: NodeId): void {
  const { s, options } = turn;
  const peer = leadershipOf(turn).peers.get(to);
  if (peer === undefined || peer.lost || !maySend(peer.progress, options.limits)) return;
  if (isUncommittedLearner(s, to)) return;
  const { next, match, phase } = peer.progress;
  const isProbing = phase === "probe" && next - 1 > match;
  if (next > s.log.last && !isProbing) return;
  if (!requestEntries(turn, to, peer.progress)) startSnapshot(turn, to, peer);
}

/**
 * RA-45: a node that holds a membership no longer asks to join, so it must receive none while the
 * entry that adds it can still be lost.
 */
function isUncommittedLearner({ configs, hard }: RaftState, id: NodeId): boolean {
  const newest = configs.at(-1);
  if (newest === undefined || newest.index <= hard.commit) return false;
  const previous = configs.at(-2);
  if (previous === undefined || includes(previous.membership, id)) return false;
  return findVoter(newest.membership, id) === undefined;
}

/** RA-21: sends a snapshot to a follower whose next entry was compacted. */
function startSnapshot(turn: Turn, to: NodeId, peer: Peer): void {
  const { s } = turn;
  invariant(
    peer.progress.next <= s.log.base.index,
    "a snapshot must only replace compacted entries",
  );
  const minIndex = s.log.base.index;
  setPeer(turn, to, { progress: toSnapshot(peer.progress, minIndex) });
  turn.effects.push({ kind: "send_snapshot", to, term: s.hard.term, minIndex });
  note(turn, "snapshot_needed", `${to} needs entries that were compacted`);
}

export function onEntriesSent(turn: Turn, input: EntriesSent): void {
  if (markSent(turn, input)) replicateTo(turn, input.to);
}

/**
 * RA-24: handles a failed connection to a follower. Its in-flight entries may be lost, so
 * replication to it pauses until its next heartbeat response.
 */
export function onUnreachable(turn: Turn, id: NodeId): void {
  const peer = turn.s.lead?.peers.get(id);
  if (peer === undefined) return;
  setPeer(turn, id, { progress: onDisconnected(peer.progress), cutOff: true });
}

export function onSnapshotSent(turn: Turn, input: Of<"snapshot_sent">): void {
  const { s } = turn;
  const peer = s.lead?.peers.get(input.to);
  if (peer === undefined || input.term !== s.hard.term) return;
  if (peer.progress.phase !== "snapshot") return;
  const probe = toProbe(peer.progress);
  const next = Math.max(probe.next, (input.position?.index ?? 0) + 1) as LogIndex;
  setPeer(turn, input.to, { progress: { ...probe, next, paused: true } });
}

/** Advances the follower's match index, or backtracks after a rejection. */
export function onAppendResponse(turn: Turn, from: NodeId, response: AppendResponse): void {
  const { s, rules } = turn;
  if (response.term > s.hard.term) {
    becomeFollower(turn, response.term, null, `${from} has a newer term`);
    return;
  }
  if (s.lead === null || !rules.isCurrentTermResponse(response.term, s.hard.term)) return;
  const peer = recordPeerContact(turn, from, response.disk);
  if (peer === undefined) return;
  if (response.success) {
    if (response.matchIndex > s.log.last) return;
    setPeer(turn, from, { progress: onAcknowledged(peer.progress, response.matchIndex) });
    if (response.matchIndex > peer.progress.match) advanceCommit(turn);
  } else {
    const retryAt = retryIndex(turn, response);
    const { prevIndex } = response;
    setPeer(turn, from, { progress: onRejected(peer.progress, { prevIndex, retryAt }) });
  }
  replicateTo(turn, from);
}

/**
 * RA-7: returns the next index to send after a rejected append. Uses the follower's conflict term
 * to backtrack by whole terms (Raft paper, section 5.3).
 */
function retryIndex(turn: Turn, response: Rejection): LogIndex {
  const { log } = turn.s;
  if (response.conflictTerm === null) return response.conflictIndex;
  const ours = lastUpToTerm(log, response.conflictTerm);
  const shared = termAt(log, ours) === response.conflictTerm;
  return shared
    ? ((ours + 1) as LogIndex)
    : (Math.min(response.conflictIndex, ours + 1) as LogIndex);
}

/** True if indexes are consecutive, and terms never decrease or exceed the leader's term. */
export function areValidEntries(
  entries: readonly Entry[],
  after: { readonly prevIndex: LogIndex; readonly prevTerm: number; readonly term: number },
): boolean {
  let index: number = after.prevIndex;
  let term = after.prevTerm;
  for (const entry of entries) {
    index += 1;
    if (entry.index !== index || entry.term < term || entry.term > after.term) return false;
    term = entry.term;
  }
  return true;
}
