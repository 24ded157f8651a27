import type { NodeId } from "../../../base/index.ts";
import { sh } from "../../../base/shell.ts";
import { leadershipOf, note, refuse, send, setLead } from "../../core/turn.ts";
import { hasQuorum } from "../../quorum/index.ts";
import { advanceCommit } from "./commit.ts";
import type { MemberChange, RaftInput, RegionChange } from "./effects.ts";
import { isActive, isLeaderGone } from "./leader-quorum.ts";
import { replicateAll } from "./leadership.ts";
import {
  allMembers,
  asMember,
  includes,
  isJoint,
  isRemote,
  isSamePlacement,
  type Learner,
  MEMBERS_MAX,
  type Member,
  type Membership,
  memberIds,
  type Placement,
} from "./membership.ts";
import { syncPeers } from "./peers.ts";
import { type Planned, planRegionChange, type Refusal } from "./region-changes.ts";
import { appendMembership, configIndexOf, membershipOf, type Turn } from "./turn.ts";

type Of<Kind extends RaftInput["kind"]> = Extract<RaftInput, { kind: Kind }>;

const RETRY_HINT = "run the command again in a moment";
const LIST_MEMBERS_HINT = "list the members: nornicctl member list";

/**
 * RA-19: starts a membership change by appending a configuration entry. Refuses it if another
 * change is in progress, or if too few of the resulting voters are responding to form a quorum.
 */
export function onChangeMembers(turn: Turn, input: Of<"change_members">): void {
  const { s } = turn;
  const { ticket, change } = input;
  const refusal = checkCanChange(turn);
  if (refusal !== undefined) {
    refuse(turn, [ticket], refusal.code, refusal.reason, refusal.hint ?? RETRY_HINT);
    return;
  }
  const planned =
    "region" in change ? planRegionChange(turn, change) : planChange(membershipOf(s), change);
  if ("code" in planned) {
    refuse(turn, [ticket], planned.code, planned.reason, planned.hint ?? LIST_MEMBERS_HINT);
    return;
  }
  if (isJoint(planned.membership) && !hasActiveQuorum(turn, planned.membership)) {
    const reason =
      "too few of the remaining voters are responding; the change would stop all writes";
    refuse(
      turn,
      [ticket],
      "NO_QUORUM",
      reason,
      "start the other voters first: nornicctl member list",
    );
    return;
  }
  setLead(turn, { changeTicket: ticket });
  proposeMembership(turn, planned.membership, describe(change));
}

function checkCanChange(turn: Turn): Refusal | undefined {
  const { s } = turn;
  if (s.lead === null) {
    if (s.leader === null) {
      const hint = "find the missing voters: nornicctl explain leader";
      return { code: "NO_LEADER", reason: "no leader is known", hint };
    }
    return { code: "NOT_LEADER", reason: `${s.leader} leads` };
  }
  if (s.phase !== "ready") return { code: "SHUTTING_DOWN", reason: "the node is stopping" };
  if (s.lead.transfer !== null)
    return { code: "NO_LEADER", reason: "a leadership transfer is in progress" };
  if (s.lead.changeTicket === null && mayChange(turn)) return undefined;
  return s.hard.commit < s.lead.readyIndex
    ? { code: "NO_LEADER", reason: "the new leader does not accept changes yet" }
    : { code: "CONFLICT", reason: "another membership change is in progress" };
}

function mayChange(turn: Turn): boolean {
  const { s, rules } = turn;
  return rules.mayChange({
    configIndex: configIndexOf(s),
    commit: s.hard.commit,
    readyIndex: leadershipOf(turn).readyIndex,
    joint: isJoint(membershipOf(s)),
  });
}

function planChange(current: Membership, change: MemberChange): Planned {
  const { id } = change;
  const isVoter = current.voters.some((member) => member.id === id);
  if (change.kind === "add") {
    if (includes(current, id)) return { code: "CONFLICT", reason: `${id} is already a member` };
    if (memberIds(current).length >= MEMBERS_MAX) {
      return { code: "INVALID", reason: `a cluster has at most ${MEMBERS_MAX} members` };
    }
    const { address, voter, placement = {} } = change;
    const other = memberAt(current, address);
    if (other !== undefined) {
      const hint = `give the address of ${id}, or remove ${other} first: ${sh`nornicctl member remove ${other}`}`;
      return { code: "CONFLICT", reason: `${address} is the address of ${other}`, hint };
    }
    const promote = voter && !isRemote(current, placement);
    const learner: Learner = { id, address, disk: null, ...placement, promote };
    return { membership: { ...current, learners: [...current.learners, learner] } };
  }
  const member = allMembers(current).find((entry) => entry.id === id);
  if (member === undefined) return { code: "NOT_FOUND", reason: `${id} is not a member` };
  if (change.kind === "place") return planPlacement(current, member, change.placement);
  if (change.kind === "address") return { membership: withAddress(current, id, change.address) };
  if (change.kind === "promote") {
    if (isVoter) return { code: "CONFLICT", reason: `${id} is already a voter` };
    if (isRemote(current, member)) {
      const reason = `${id} stays a learner: it is in region ${member.region}, and only the primary region votes`;
      const hint = `to move the voters: ${sh`nornicctl region promote ${String(member.region)}`}`;
      return { code: "CONFLICT", reason, hint };
    }
    const learners = current.learners.map((entry) =>
      entry.id === id ? { ...entry, promote: true } : entry,
    );
    return { membership: { ...current, learners } };
  }
  if (!isVoter) {
    const others = current.learners.filter((entry) => entry.id !== id);
    if (change.kind === "remove") return { membership: { ...current, learners: others } };
    return { code: "CONFLICT", reason: `${id} is already a learner` };
  }
  if (current.voters.length === 1) return { code: "INVALID", reason: `${id} is the last voter` };
  return {
    membership: withoutVote(current, id, change.kind === "demote" ? { promote: false } : null),
  };
}

/** RA-60: records a member's settings. A voter that has left the primary region loses its vote. */
function planPlacement(current: Membership, member: Member, placement: Placement): Planned {
  const { id, address, disk } = member;
  if (isSamePlacement(member, placement))
    return { code: "CONFLICT", reason: `the region of ${id} is already recorded` };
  const placed: Member = { id, address, disk, ...placement };
  const mayVote = !isRemote(current, placement);
  const membership: Membership = {
    ...current,
    voters: current.voters.map((voter) => (voter.id === id ? placed : voter)),
    learners: current.learners.map((learner) =>
      learner.id === id ? { ...placed, promote: learner.promote && mayVote } : learner,
    ),
  };
  const losesVote = !mayVote && current.voters.length > 1 && current.voters.includes(member);
  return { membership: losesVote ? withoutVote(membership, id, { promote: true }) : membership };
}

/** Builds the joint configuration in which `id` is demoted to learner or removed. */
function withoutVote(
  current: Membership,
  id: NodeId,
  asLearner: { readonly promote: boolean } | null,
): Membership {
  const voters = current.voters.filter((member) => member.id !== id);
  const member = current.voters.find((entry) => entry.id === id) as Member;
  const learner = asLearner === null ? [] : [{ ...member, disk: null, ...asLearner }];
  return { voters, outgoing: current.voters, learners: [...current.learners, ...learner] };
}

function withAddress(current: Membership, id: NodeId, address: string): Membership {
  const move = <M extends Member>(member: M): M =>
    member.id === id ? { ...member, address } : member;
  const { voters, outgoing, learners } = current;
  return { voters: voters.map(move), outgoing: outgoing.map(move), learners: learners.map(move) };
}

function memberAt(current: Membership, address: string): NodeId | undefined {
  const all = [...current.voters, ...current.outgoing, ...current.learners];
  return all.find((member) => member.address === address)?.id;
}

function describe(change: MemberChange | RegionChange): string {
  return `${change.kind.replace("_", " ")} ${"region" in change ? change.region : change.id}`;
}

/** True if the currently active members form a quorum of `membership`. */
function hasActiveQuorum(turn: Turn, membership: Membership): boolean {
  const { s, options, rules } = turn;
  const { peers } = leadershipOf(turn);
  return hasQuorum(membership, (member) => {
    if (member.id === options.id) return true;
    const peer = peers.get(member.id);
    if (peer === undefined || !isActive(s, peer, options.ticks.electionTicks)) return false;
    return rules.matchesDisk(member, peer.disk, false);
  });
}

function proposeMembership(turn: Turn, membership: Membership, reason: string): void {
  const before = memberIds(membershipOf(turn.s));
  appendMembership(turn, membership);
  const leaving = before.filter((id) => id !== turn.options.id && !includes(membership, id));
  setLead(turn, { leaving });
  note(turn, "members_changed", reason);
  syncPeers(turn);
  replicateAll(turn);
  advanceCommit(turn);
}

/**
 * RA-19, RA-22: once a configuration is committed, leaves joint consensus or completes the change.
 */
export function onMembershipCommitted(turn: Turn): void {
  const { s } = turn;
  const lead = leadershipOf(turn);
  if (configIndexOf(s) > s.hard.commit || s.hard.commit < lead.readyIndex) return;
  const membership = membershipOf(s);
  if (isJoint(membership)) {
    const voters = membership.voters.map(({ id }) => id).join(", ");
    proposeMembership(turn, { ...membership, outgoing: [] }, `finished; voters: ${voters}`);
    return;
  }
  for (const id of lead.leaving) {
    send(turn, id, { kind: "forget", term: s.hard.term, configIndex: configIndexOf(s) });
  }
  if (lead.leaving.length > 0) setLead(turn, { leaving: [] });
  if (lead.changeTicket === null) return;
  const { changeTicket: ticket } = lead;
  if (isLeaderGone(turn)) setLead(turn, { removalTicket: ticket });
  else turn.effects.push({ kind: "done", ticket, index: configIndexOf(s), term: s.hard.term });
  setLead(turn, { changeTicket: null });
  // RA-45: a new learner receives entries from now on.
  replicateAll(turn);
}

/** RA-18, RA-26: proposes the leader's automatic membership changes, one at a time. */
export function reconcileMembership(turn: Turn): void {
  const { s } = turn;
  // Try again to leave joint consensus: an earlier append may have failed on a full disk.
  onMembershipCommitted(turn);
  if (leadershipOf(turn).transfer !== null || !mayChange(turn)) return;
  const membership = membershipOf(s);
  const planned =
    recordDiskIds(turn, membership) ??
    demoteWipedVoter(turn, membership) ??
    promoteCaughtUpLearner(turn, membership);
  if (planned !== undefined) proposeMembership(turn, planned.membership, planned.reason);
}

type AutomaticChange = { readonly membership: Membership; readonly reason: string } | undefined;

/**
 * Returns a change that records the disk ids of initial voters that were absent at bootstrap, or
 * undefined if none has responded since. A voter counts toward quorums only once its disk id is
 * recorded.
 */
function recordDiskIds(turn: Turn, membership: Membership): AutomaticChange {
  const { peers } = leadershipOf(turn);
  const recorded = membership.voters.map((member) =>
    member.disk === null ? { ...member, disk: peers.get(member.id)?.disk ?? null } : member,
  );
  const changed = recorded.some((member, at) => member.disk !== membership.voters[at]?.disk);
  return changed
    ? { membership: { ...membership, voters: recorded }, reason: "disks known" }
    : undefined;
}

/**
 * Returns a change that demotes a voter whose disk id has changed, if there is such a voter. Its
 * data directory was wiped, so it has lost its persisted vote and its log.
 */
function demoteWipedVoter(turn: Turn, membership: Membership): AutomaticChange {
  const { s, options } = turn;
  const { peers } = leadershipOf(turn);
  const wiped = membership.voters.find((member) => {
    const peer = peers.get(member.id);
    if (peer === undefined || member.disk === null || peer.disk === member.disk) return false;
    return isActive(s, peer, options.ticks.electionTicks);
  });
  if (wiped === undefined || membership.voters.length === 1) return undefined;
  const planned = withoutVote(membership, wiped.id, { promote: true });
  if (!hasActiveQuorum(turn, planned)) return undefined;
  return { membership: planned, reason: `${wiped.id} has a new disk` };
}

function promoteCaughtUpLearner(turn: Turn, membership: Membership): AutomaticChange {
  const { s, options } = turn;
  const { peers } = leadershipOf(turn);
  const ready = membership.learners.find((learner) => {
    const peer = peers.get(learner.id);
    if (!learner.promote || peer === undefined) return false;
    // RA-60: in mode `raft` no member has a region, so this excludes none.
    if (!membership.voters.some(({ region }) => region === learner.region)) return false;
    if (!isActive(s, peer, options.ticks.electionTicks)) return false;
    // A few entries can be large, so it also needs everything that preceded its addition.
    if (peer.progress.match < configIndexOf(s)) return false;
    return peer.progress.match + options.limits.promoteLagEntries >= s.log.last;
  });
  if (ready === undefined) return undefined;
  const { id } = ready;
  const member = asMember({ ...ready, disk: peers.get(id)?.disk ?? null });
  const planned: Membership = {
    voters: [...membership.voters, member],
    outgoing: membership.voters,
    learners: membership.learners.filter((entry) => entry.id !== id),
  };
  return { membership: planned, reason: `${id} has caught up` };
}
