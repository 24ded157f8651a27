import { type LogIndex, NO_POSITION, type NodeId, type Position } from "../../../base/index.ts";
import { appendOwn } from "../../core/log.ts";
import { inSeconds, leadershipOf, note, send, setLead, setPeer } from "../../core/turn.ts";
import { onAcknowledged, onHeartbeatAcknowledged, termAt } from "../../progress/index.ts";
import type { HeartbeatResponse } from "../messages.ts";
import { advanceCommit } from "./commit.ts";
import { delayTasks, grantAfter, requestedPromiseMs } from "./lease.ts";
import type { Membership } from "./membership.ts";
import { recordPeerContact, syncPeers } from "./peers.ts";
import { replicateTo } from "./replication.ts";
import { becomeFollower } from "./roles.ts";
import { appendMembership, isBootstrapLog, membershipOf, type Turn } from "./turn.ts";

/** RA-24: in-flight entries count as lost after this many heartbeats without progress. */
const LOSS_ROUNDS = 3;

/**
 * RA-9: makes this node the leader and appends the term's first entry: a no-op or, at bootstrap, a
 * configuration that records each voter's disk id.
 */
export function becomeLeader(turn: Turn): void {
  const { s, options } = turn;
  const bootstrapping = isBootstrapLog(s);
  const votes = s.votes;
  const reason = electionReason(turn, bootstrapping);
  const handedOverBy = s.handedOver ? s.lastLeader : null;
  s.role = "leader";
  s.leader = options.id;
  s.handedOver = false;
  s.lead = {
    peers: new Map(),
    readyIndex: (s.log.last + 1) as LogIndex,
    since: s.now,
    pausedSince: s.lastLeader === null ? null : s.lastLeaderAt,
    heartbeatElapsed: 0,
    sentCommit: 0 as LogIndex,
    leaseFloor: s.now,
    stalledTaskDeadline: s.now,
    handedOverBy,
    leaseForfeited: false,
    queuedReads: [],
    readRound: null,
    transfer: null,
    changeTicket: null,
    removalTicket: null,
    leaving: [],
  };
  const hasHandoverVote = handedOverBy !== null && votes.get(handedOverBy)?.granted;
  for (const [id, vote] of votes) {
    if (!vote.granted) continue;
    if (hasHandoverVote ? id === handedOverBy : id !== options.id) delayTasks(turn, id, vote);
  }
  note(turn, "became_leader", reason);
  if (bootstrapping) {
    const membership = withDisks(
      membershipOf(s),
      (id) => votes.get(id)?.disk ?? s.voterDisks.get(id) ?? null,
    );
    appendMembership(turn, membership);
  } else appendOwn(turn, [{ kind: "noop", payload: new Uint8Array() }]);
  s.votes = new Map();
  syncPeers(turn);
  broadcastHeartbeat(turn);
  replicateAll(turn);
  advanceCommit(turn);
}

/** Describes why this node became leader, for the server log and the list of recent failovers. */
function electionReason(turn: Turn, bootstrapping: boolean): string {
  const { handedOver, lastLeader, lastLeaderAt, now, hard } = turn.s;
  if (bootstrapping) return "first leader of the cluster";
  if (lastLeader === null) return `elected in term ${hard.term}; no leader was heard before`;
  if (handedOver) return `${lastLeader} handed over`;
  return `${lastLeader} has been silent for ${inSeconds(turn, now - lastLeaderAt)}`;
}

function withDisks(membership: Membership, diskOf: (id: NodeId) => string | null): Membership {
  const voters = membership.voters.map((member) => ({
    ...member,
    disk: member.disk ?? diskOf(member.id),
  }));
  return { ...membership, voters };
}

/** Starts a new heartbeat round. */
export function broadcastHeartbeat(turn: Turn): void {
  turn.s.round += 1;
  const { peers } = leadershipOf(turn);
  for (const id of peers.keys()) sendHeartbeat(turn, id);
  setLead(turn, { heartbeatElapsed: 0, sentCommit: turn.s.hard.commit });
}

function sendHeartbeat(turn: Turn, to: NodeId): void {
  const { s } = turn;
  const peer = leadershipOf(turn).peers.get(to);
  if (peer === undefined) return;
  const { match } = peer.progress;
  const known = termAt(s.log, match);
  const { index, term }: Position =
    known === undefined ? NO_POSITION : { index: match, term: known };
  send(turn, to, {
    kind: "heartbeat",
    term: s.hard.term,
    prevIndex: index,
    prevTerm: term,
    commit: s.hard.commit,
    round: s.round,
    at: s.now,
    disk: peer.disk,
    promiseMs: requestedPromiseMs(turn, peer),
  });
}

export function replicateAll(turn: Turn): void {
  for (const id of leadershipOf(turn).peers.keys()) replicateTo(turn, id);
}

/**
 * RA-14, RA-15, RA-24: handles a heartbeat response. It proves that the peer still recognized this
 * leader when that heartbeat arrived, which counts toward confirming reads and extending the leader
 * lease. Also updates the peer's replication progress.
 */
export function onHeartbeatResponse(turn: Turn, from: NodeId, response: HeartbeatResponse): void {
  const { s, rules, options } = turn;
  if (response.term > s.hard.term) {
    becomeFollower(turn, response.term, null, `${from} has a newer term`);
    return;
  }
  if (s.lead === null || !rules.isCurrentTermResponse(response.term, s.hard.term)) return;
  const peer = recordPeerContact(turn, from, response.disk);
  if (peer === undefined || response.at > s.now) return;
  if (!response.intact && !peer.lost) {
    note(turn, "member_wiped", `${from} lost entries it acknowledged and is excluded from quorums`);
  }
  const reportedMatch =
    response.matchIndex <= s.log.last ? response.matchIndex : peer.progress.match;
  const { at, verified } = response;
  const lossTicks = LOSS_ROUNDS * options.ticks.heartbeatTicks;
  const known = onAcknowledged(peer.progress, reportedMatch);
  const progress = onHeartbeatAcknowledged(known, { at, verified }, lossTicks);
  setPeer(turn, from, {
    // A restarted peer can detect its loss again only while the heartbeat names the lost entry.
    lost: !response.intact || (peer.lost && progress.match > s.log.base.index),
    full: response.diskFull === true,
    round: Math.max(peer.round, response.round),
    grant: grantAfter(turn, peer, response),
    stopping: response.stopping === true,
    applyDelayMs: response.applyDelayMs ?? 0,
    progress,
  });
  if (progress.match > peer.progress.match) advanceCommit(turn);
  if (response.intact) replicateTo(turn, from);
}
