import { leadershipOf } from "../../core/turn.ts";
import { quorumReached } from "../../quorum/index.ts";
import { isVoter } from "./membership.ts";
import type { Peer, RaftState } from "./state.ts";
import { configIndexOf, membershipOf, type Turn } from "./turn.ts";

/**
 * RA-17, RA-18: returns the highest value, such as a match index, that a quorum of the current
 * configuration has reached. `own` is the leader's value and `of` returns a peer's. A peer does not
 * count if it lost acknowledged entries or its data directory was replaced.
 */
export function reachedByQuorum(turn: Turn, own: number, of: (peer: Peer) => number): number {
  const { s, options, rules } = turn;
  const { peers } = leadershipOf(turn);
  return quorumReached(rules.electorate(membershipOf(s)), (member) => {
    if (member.id === options.id) return member.disk === s.disk ? own : Number.NEGATIVE_INFINITY;
    const peer = peers.get(member.id);
    if (peer === undefined || peer.lost) return Number.NEGATIVE_INFINITY;
    return rules.matchesDisk(member, peer.disk, false) ? of(peer) : Number.NEGATIVE_INFINITY;
  });
}

/**
 * Returns the ticks since a quorum last responded to this leader, or since its election if that is
 * more recent.
 */
export function quorumSilence(turn: Turn): number {
  const { now } = turn.s;
  const lastContactAt = reachedByQuorum(turn, now, (peer) => peer.lastContactAt);
  return now - Math.max(lastContactAt, leadershipOf(turn).since);
}

/** RA-23 (CheckQuorum): true if a quorum responded within one election timeout. */
export function hearsQuorum(turn: Turn): boolean {
  return quorumSilence(turn) < turn.options.ticks.electionTicks;
}

/** True if the peer responded within one election timeout. */
export function isActive(state: RaftState, peer: Peer, electionTicks: number): boolean {
  return !peer.lost && peer.disk !== null && state.now - peer.lastContactAt < electionTicks;
}

/** True if a committed configuration no longer lists this leader as a voter. */
export function isLeaderGone(turn: Turn): boolean {
  const { s, options } = turn;
  const membership = membershipOf(s);
  const settled = configIndexOf(s) <= s.hard.commit && membership.outgoing.length === 0;
  return settled && !isVoter(membership, options.id, s.disk);
}
