import type { NodeId, Position, Term } from "../../../base/index.ts";
import { note, send } from "../../core/turn.ts";
import { lastPosition } from "../../progress/index.ts";
import { countVotes } from "../../quorum/index.ts";
import type { TimeoutNow, VoteRefusal, VoteRequest, VoteResponse } from "../messages.ts";
import { holdsNoData } from "./bootstrap.ts";
import { stickinessTicks } from "./early-election.ts";
import { becomeLeader } from "./leadership.ts";
import { delayTasks, keepsInheritedPromise, taskDelayMs } from "./lease.ts";
import { findVoter, includes, isVoter, type Member, memberIds } from "./membership.ts";
import {
  becomeFollower,
  detach,
  ELECTION_BACKOFF_MAX,
  failForwardedReads,
  restartElectionTimer,
} from "./roles.ts";
import type { RaftState } from "./state.ts";
import {
  committedConfig,
  configIndexOf,
  isBootstrapLog,
  membershipOf,
  setTerm,
  setVote,
  type Turn,
} from "./turn.ts";

/**
 * RA-3, RA-18, RA-22: whether this node may start an election. It must be a voter, and must not be
 * stopping, installing a snapshot, stalled on a disk write or missing acknowledged entries.
 */
export function mayCampaign(turn: Turn): boolean {
  const { s, options } = turn;
  if (s.phase !== "ready" || s.quiet || s.fenced || s.lost || s.installing !== null) return false;
  const oldest = s.persists[0];
  if (oldest !== undefined && s.now - oldest.at >= options.ticks.electionTicks) return false;
  // A node removed by an uncommitted configuration may be the only one able to commit that entry,
  // so it may campaign until the removal is committed.
  const since = committedConfig(s)?.index ?? 0;
  const activeConfigs = s.configs.filter((config) => config.index >= since);
  if (activeConfigs.some((item) => isVoter(item.membership, options.id, s.disk))) return true;
  const self = findVoter(membershipOf(s), options.id);
  return options.bootstrap && isBootstrapLog(s) && self !== undefined && self.disk === null;
}

/** Starts a pre-vote after an election timeout without leader contact (Raft paper, section 5.2). */
export function onElectionTimeout(turn: Turn): void {
  const { s } = turn;
  restartElectionTimer(turn);
  if (s.leader !== null || s.role === "candidate") {
    becomeFollower(turn, s.hard.term, null, "no leader was heard");
  }
  if (mayCampaign(turn) && !keepsInheritedPromise(turn)) startPreVote(turn);
  else if (s.role === "precandidate")
    becomeFollower(turn, s.hard.term, null, "not eligible to campaign");
}

/** RA-48: starts or repeats a pre-vote. If it fails, the election timer is still running. */
export function campaignEarly(turn: Turn): void {
  const { s } = turn;
  if (!mayCampaign(turn) || keepsInheritedPromise(turn)) return;
  if (s.role === "precandidate") requestVotes(turn, true);
  else {
    becomeFollower(turn, s.hard.term, null, "the leader refuses connections");
    startPreVote(turn);
  }
}

/** RA-5: the pre-vote checks that this node could win, without changing any node's term. */
function startPreVote(turn: Turn): void {
  const { s } = turn;
  s.role = "precandidate";
  s.votes = new Map();
  s.handedOver = false;
  if (isBootstrapLog(s)) s.bootstrapAttempts += 1;
  requestVotes(turn, true);
  countOwnVote(turn);
}

/**
 * RA-2: starts the real election. The new term and own vote are durable before requests are sent.
 */
function startElection(turn: Turn, isTransfer: boolean): void {
  const { s, options } = turn;
  s.role = "candidate";
  s.leader = null;
  failForwardedReads(turn, "this node started an election");
  s.votes = new Map();
  s.handedOver = isTransfer;
  setTerm(turn, (s.hard.term + 1) as Term);
  setVote(turn, options.id);
  restartElectionTimer(turn);
  note(turn, "became_candidate", isTransfer ? "leadership transfer" : "no leader was heard");
  requestVotes(turn, false);
}

function requestVotes(turn: Turn, preVote: boolean): void {
  const { s, options } = turn;
  const last = lastPosition(s.log);
  const body: VoteRequest = {
    kind: "vote_request",
    term: s.hard.term,
    forTerm: (preVote ? s.hard.term + 1 : s.hard.term) as Term,
    preVote,
    transfer: s.handedOver,
    lastIndex: last.index,
    lastTerm: last.term,
    configIndex: configIndexOf(s),
  };
  const membership = membershipOf(s);
  for (const id of memberIds(membership)) {
    if (id !== options.id && findVoter(membership, id) !== undefined) send(turn, id, body);
  }
}

/** RA-2: counts the candidate's own vote once it is durable. */
export function countOwnVote(turn: Turn): void {
  const { s, options } = turn;
  if (s.role === "candidate" && s.persists.some((item) => item.promise)) return;
  if (s.role !== "candidate" && s.role !== "precandidate") return;
  if (s.votes.has(options.id)) return;
  s.votes = new Map(s.votes).set(options.id, { granted: true, refusal: null, disk: s.disk });
  tally(turn);
}

export function onVoteRequest(turn: Turn, from: NodeId, request: VoteRequest): void {
  const { s, options } = turn;
  // RA-44: a bootstrap election needs voters that hold the first entry.
  if (options.discovery === "unanimous" && s.log.last === 0 && request.lastIndex <= 1) return;
  const blocked = rejectionBeforeTerm(turn, from, request);
  if (blocked !== null) {
    // Leader stickiness: a node that has recently heard from a leader rejects vote requests. Such a
    // request must not raise this node's term, since a higher term would depose the current leader.
    if (blocked !== "leader_active" || request.preVote)
      sendVoteResponse(turn, from, request, blocked);
    return;
  }
  if (!request.preVote && request.term > s.hard.term) {
    const isTransferTarget = s.lead?.transfer?.target === from;
    becomeFollower(
      turn,
      request.term,
      null,
      isTransferTarget ? `handed over to ${from}` : `${from} campaigns`,
    );
  }
  const refusal = voteRejection(turn, from, request);
  if (refusal === null && !request.preVote) {
    setVote(turn, from);
    restartElectionTimer(turn);
  }
  if (refusal === null && yieldsTo(turn, from, request))
    becomeFollower(turn, s.hard.term, null, `${from} campaigns`);
  if (refusal === null && s.role === "follower" && s.suspicion !== null)
    s.suspicion = { ...s.suspicion, hasYielded: true };
  sendVoteResponse(turn, from, request, refusal);
}

/**
 * RA-43: two nodes that time out together would grant each other's pre-votes and then split the
 * vote, which costs another election timeout. The one with the older log, or else with the higher
 * id, abandons its pre-vote.
 */
function yieldsTo({ s, options }: Turn, from: NodeId, request: VoteRequest): boolean {
  if (!request.preVote || s.role !== "precandidate") return false;
  const last = lastPosition(s.log);
  return request.lastIndex !== last.index || request.lastTerm !== last.term || from < options.id;
}

/**
 * Returns the reason to reject a vote request before terms are compared, or null if there is none.
 * After such a rejection this node does not adopt the candidate's term.
 */
function rejectionBeforeTerm(turn: Turn, from: NodeId, request: VoteRequest): VoteRefusal | null {
  const { s, rules } = turn;
  const committed = committedConfig(s);
  // The candidate may hold its own removal without knowing that it was committed. The bootstrap
  // configuration, at index 1, removes no member.
  const removalIndexMin = request.configIndex > 1 ? request.configIndex : request.configIndex + 1;
  if (
    committed !== undefined &&
    committed.index >= removalIndexMin &&
    !includes(membershipOf(s), from) &&
    !includes(committed.membership, from)
  ) {
    return "removed";
  }
  if (s.lost) return "lost";
  if (request.lastIndex <= 1 && request.lastTerm <= 1 && !isBootstrapLog(s))
    return "already_bootstrapped";
  if (request.transfer) return null;
  if (s.role === "leader" || keepsInheritedPromise(turn)) return "leader_active";
  return rules.hasLiveLeader(s.sinceLeader, stickinessTicks(turn)) ? "leader_active" : null;
}

function voteRejection(turn: Turn, from: NodeId, request: VoteRequest): VoteRefusal | null {
  const { s, rules } = turn;
  const candidate: Position = { index: request.lastIndex, term: request.lastTerm };
  const upToDate = rules.upToDate(candidate, lastPosition(s.log));
  if (request.preVote) {
    if (request.forTerm <= s.hard.term) return "stale";
    return upToDate ? null : "log_behind";
  }
  if (request.forTerm < s.hard.term) return "stale";
  if (s.leader !== null && s.hard.votedFor !== from) return "voted";
  if (!rules.mayVote(s.hard.votedFor, from)) return "voted";
  return upToDate ? null : "log_behind";
}

function sendVoteResponse(
  turn: Turn,
  to: NodeId,
  request: VoteRequest,
  refusal: VoteRefusal | null,
): void {
  send(turn, to, {
    kind: "vote_response",
    term: turn.s.hard.term,
    forTerm: request.forTerm,
    preVote: request.preVote,
    granted: refusal === null,
    refusal,
    disk: turn.s.disk,
    ...(refusal === null && !request.preVote && { taskDelayMs: taskDelayMs(turn) }),
  });
}

export function onVoteResponse(turn: Turn, from: NodeId, response: VoteResponse): void {
  const { s, rules } = turn;
  if (response.term > s.hard.term && !response.granted) {
    becomeFollower(turn, response.term, null, `${from} has a newer term`);
    return;
  }
  if (response.disk !== "") s.voterDisks = new Map(s.voterDisks).set(from, response.disk);
  const campaignTerm = s.role === "precandidate" ? s.hard.term + 1 : s.hard.term;
  if (!rules.isCurrentTermResponse(response.forTerm, campaignTerm as Term)) return;
  // The other voters may have decided the election before the previous leader's vote arrives.
  if (from === s.lead?.handedOverBy && response.granted && !response.preVote)
    delayTasks(turn, from, response);
  if (s.role !== (response.preVote ? "precandidate" : "candidate")) return;
  if (
    response.refusal === "removed" ||
    (response.refusal === "already_bootstrapped" && holdsNoData(s))
  ) {
    const reason =
      response.refusal === "removed" ? "no longer a member" : "the cluster already exists";
    detach(turn, `${from} reports: ${reason}`);
    becomeFollower(turn, s.hard.term, null, reason);
    return;
  }
  s.votes = new Map(s.votes).set(from, response);
  tally(turn);
}

function tally(turn: Turn): void {
  const { s, rules } = turn;
  const membership = membershipOf(s);
  const bootstrapping = isBootstrapLog(s);
  const voteOf = (member: Member) => {
    const vote = s.votes.get(member.id);
    if (vote === undefined || !rules.matchesDisk(member, vote.disk, bootstrapping))
      return undefined;
    return vote.granted;
  };
  const result = countVotes(rules.electorate(membership), voteOf);
  if (result === "lost") {
    const behind = [...s.votes.values()].some((vote) => vote.refusal === "log_behind");
    if (behind) s.backoffCount = Math.min(s.backoffCount + 1, ELECTION_BACKOFF_MAX);
    becomeFollower(
      turn,
      s.hard.term,
      null,
      behind ? "another node has a newer log" : "not elected",
    );
  }
  if (result !== "won") return;
  if (s.role === "candidate") becomeLeader(turn);
  else if (!bootstrapping || mayBootstrap(turn.s, membership.voters)) startElection(turn, false);
}

/**
 * RA-18: true if a candidate may complete the bootstrap election. The first attempt waits for every
 * initial voter, so that a member of an existing cluster can reject a second bootstrap. Later
 * attempts need only a quorum, so an unreachable node cannot block startup.
 */
function mayBootstrap(state: RaftState, voters: readonly Member[]): boolean {
  return state.bootstrapAttempts > 1 || voters.every((member) => state.votes.has(member.id));
}

/**
 * Campaigns immediately as the target of a leadership transfer (Raft dissertation, section 3.10).
 */
export function onTimeoutNow(turn: Turn, from: NodeId, message: TimeoutNow): void {
  const { s } = turn;
  if (message.term !== s.hard.term || s.leader !== from || s.role !== "follower") return;
  if (mayCampaign(turn)) startElection(turn, true);
}
