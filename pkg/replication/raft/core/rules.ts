import type { LogIndex, NodeId, Position, Term } from "../../../base/index.ts";
import type { Electorate } from "../../quorum/index.ts";
import type { Member, Membership } from "./membership.ts";

/**
 * The safety-critical decisions of Raft, one function each. This keeps them easy to review, and
 * lets mutation tests substitute a wrong rule to prove that the checkers detect it. Production uses
 * `RULES`.
 */
export interface Rules {
  /** RA-3: the election restriction. Compares logs by last term, then by last index. */
  upToDate(candidate: Position, own: Position): boolean;
  /** RA-4: at most one vote per term. */
  mayVote(votedFor: NodeId | null, candidate: NodeId): boolean;
  /**
   * RA-4: returns `votedFor` after a term update. The vote is cleared only when the term increases.
   */
  voteAfter(votedFor: NodeId | null, termIncreased: boolean): NodeId | null;
  /** RA-5: leader stickiness. A voter with recent leader contact rejects vote requests. */
  hasLiveLeader(sinceLeader: number, electionTicks: number): boolean;
  /**
   * RA-5: returns how many ticks ago a restarted node assumes it last had leader contact. Must be
   * 0: the leader may hold a lease that relies on a heartbeat this node acknowledged just before
   * the restart.
   */
  leaderSilenceAtRestart(electionTicks: number): number;
  /** RA-48: a refused connection is no proof, so the promised lease runs out before an election. */
  silenceAfterHint(promisedTicks: number, minimumTicks: number): number;
  /**
   * RA-2: true if outgoing messages must wait because a change of term or vote is not yet durable.
   */
  mustHold(isHardStatePending: boolean): boolean;
  /**
   * RA-8: returns the match index that a follower may acknowledge: the highest index that both
   * matches the leader's log and is durable.
   */
  acknowledged(verified: LogIndex, durable: LogIndex): number;
  /**
   * RA-8: returns the index up to which the leader counts itself toward a quorum. Only its durable
   * entries count.
   */
  ownMatch(durable: LogIndex, last: LogIndex): LogIndex;
  /** RA-9: only entries of the leader's own term are committed by counting replicas. */
  commitsByCounting(entryTerm: Term | undefined, term: Term): boolean;
  /** RA-7: the highest commit index that a follower may adopt. */
  commitBound(leaderCommit: LogIndex, verified: LogIndex): number;
  /**
   * RA-7: the log consistency check. True if the local entry that precedes the new ones has the
   * term that the leader expects.
   */
  matchesPrevEntry(ownTerm: Term | undefined, prevTerm: Term): boolean;
  /**
   * RA-6: returns the index from which a follower truncates its log: the first entry that conflicts
   * with the leader's, or null if none does.
   */
  cutFrom(firstConflict: LogIndex | null, afterPrev: LogIndex): LogIndex | null;
  /** RA-1: a leader's message from an older term is rejected. */
  acceptsLeaderTerm(messageTerm: Term, term: Term): boolean;
  /**
   * RA-10: true if the response was sent in the current term. Responses from other terms are not
   * counted.
   */
  isCurrentTermResponse(responseTerm: Term, term: Term): boolean;
  /** RA-17: returns the voters from which quorums are formed: both sets in joint consensus. */
  electorate(membership: Membership): Electorate<Member>;
  /**
   * RA-18: true if a response counts toward a quorum: the sender's disk id must be the one in the
   * configuration. A member without a recorded disk id counts only at bootstrap.
   */
  matchesDisk(member: Member, disk: string | null, bootstrapping: boolean): boolean;
  /**
   * RA-19: true if a membership change may start: the previous configuration and the leader's first
   * entry are committed, and the cluster is not in joint consensus.
   */
  mayChange(state: {
    readonly configIndex: LogIndex;
    readonly commit: LogIndex;
    readonly readyIndex: LogIndex;
    readonly joint: boolean;
  }): boolean;
  /**
   * RA-20: true if the configuration entry at `configIndex` remains after the log is truncated from
   * `cutFrom` on.
   */
  keepsConfig(configIndex: LogIndex, cutFrom: LogIndex): boolean;
  /**
   * RA-13: true once the leader may serve reads, that is, once the first entry of its term
   * (`readyIndex`) is committed.
   */
  mayRead(commit: LogIndex, readyIndex: LogIndex): boolean;
  /**
   * RA-14: true if the acknowledged heartbeat round confirms leadership for a read. The round must
   * have started after the read arrived.
   */
  confirms(acknowledgedRound: number, readRound: number): boolean;
  /**
   * RA-15: true while the leader lease is valid. The lease runs from when the heartbeat was sent,
   * not from when it was answered.
   */
  leaseHolds(lease: {
    readonly now: number;
    readonly deadline: number;
    readonly forfeited: boolean;
  }): boolean;
  /** RA-15: the lease lasts as long as the follower confirms, whatever the leader's setting. */
  leaseTicks(confirmedTicks: number, configuredTicks: number): number;
  /** RA-50: a leader's tasks wait until those of earlier leaders are aborted. */
  mayRunTasks(now: number, tasksFreeAt: number): boolean;
  /**
   * RA-15: called after an event loop stall. Returns the tick from which newly sent heartbeats may
   * grant a leader lease; heartbeats sent before the stall must not grant one.
   */
  leaseFloor(now: number, before: number): number;
  /** RA-16: a read is served only after its read index is applied. */
  hasReached(applied: LogIndex, index: LogIndex): boolean;
  /**
   * RA-11: returns the highest index that may be applied. Entries must be committed and locally
   * durable.
   */
  mayApply(commit: LogIndex, durable: LogIndex): number;
  /**
   * RA-12: true if a write keeps waiting for its result after leadership is lost. Only committed
   * writes keep waiting.
   */
  staysPending(index: LogIndex, commit: LogIndex): boolean;
  /** RA-21: only a snapshot beyond the commit index is installed. */
  isNewerSnapshot(snapshot: Position, commit: LogIndex): boolean;
}

export const RULES: Rules = {
  upToDate: (candidate, own) =>
    candidate.term > own.term || (candidate.term === own.term && candidate.index >= own.index),
  mayVote: (votedFor, candidate) => votedFor === null || votedFor === candidate,
  voteAfter: (votedFor, termIncreased) => (termIncreased ? null : votedFor),
  hasLiveLeader: (sinceLeader, electionTicks) => sinceLeader < electionTicks,
  leaderSilenceAtRestart: () => 0,
  silenceAfterHint: (promisedTicks, minimumTicks) => Math.max(promisedTicks, minimumTicks),
  mustHold: (isHardStatePending) => isHardStatePending,
  acknowledged: (verified, durable) => Math.min(verified, durable),
  ownMatch: (durable) => durable,
  commitsByCounting: (entryTerm, term) => entryTerm === term,
  commitBound: (leaderCommit, verified) => Math.min(leaderCommit, verified),
  matchesPrevEntry: (ownTerm, prevTerm) => ownTerm === prevTerm,
  cutFrom: (firstConflict) => firstConflict,
  acceptsLeaderTerm: (messageTerm, term) => messageTerm >= term,
  isCurrentTermResponse: (responseTerm, term) => responseTerm === term,
  electorate: (membership) => membership,
  matchesDisk: (member, disk, bootstrapping) =>
    member.disk === null ? bootstrapping : member.disk === disk,
  mayChange: ({ configIndex, commit, readyIndex, joint }) =>
    configIndex <= commit && commit >= readyIndex && !joint,
  keepsConfig: (configIndex, cutFrom) => configIndex < cutFrom,
  mayRead: (commit, readyIndex) => commit >= readyIndex,
  confirms: (acknowledgedRound, readRound) => acknowledgedRound >= readRound,
  leaseHolds: ({ now, deadline, forfeited }) => !forfeited && now < deadline,
  leaseTicks: (confirmedTicks) => confirmedTicks,
  mayRunTasks: (now, tasksFreeAt) => now >= tasksFreeAt,
  leaseFloor: (now) => now,
  hasReached: (applied, index) => applied >= index,
  mayApply: (commit, durable) => Math.min(commit, durable),
  staysPending: (index, commit) => index <= commit,
  isNewerSnapshot: (snapshot, commit) => snapshot.index > commit,
};
