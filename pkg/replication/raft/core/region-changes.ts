/** Plans the membership changes that concern a whole region. */

import { formatList } from "../../../base/index.ts";
import { leadershipOf } from "../../core/turn.ts";
import type { ErrorCode } from "../../errors.ts";
import type { RegionChange } from "./effects.ts";
import { isActive } from "./leader-quorum.ts";
import {
  allMembers,
  asMember,
  findVoter,
  type Learner,
  type Member,
  type Membership,
  primaryRegionOf,
} from "./membership.ts";
import { membershipOf, type Turn } from "./turn.ts";

export type Refusal = { readonly code: ErrorCode; readonly reason: string; readonly hint?: string };
export type Planned = { readonly membership: Membership } | Refusal;
type Switchover = Extract<RegionChange, { kind: "promote_region" }>;

export function planRegionChange(turn: Turn, change: RegionChange): Planned {
  const current = membershipOf(turn.s);
  const { region } = change;
  if (!allMembers(current).some((member) => member.region === region)) {
    const hint = "list the regions: nornicctl region status";
    return { code: "NOT_FOUND", reason: `no member is in region ${region}`, hint };
  }
  if (change.kind === "promote_region") return planSwitchover(turn, change);
  if (current.voters.some((voter) => voter.region === region)) {
    const hint = "first run nornicctl region promote in another region";
    return { code: "CONFLICT", reason: `region ${region} has voters, and was not removed`, hint };
  }
  const learners = current.learners.filter((learner) => learner.region !== region);
  return { membership: { ...current, learners } };
}

/**
 * RA-61: plans the joint configuration that replaces the voters with the members of one region.
 * Those that do not respond are promoted when they have caught up.
 */
function planSwitchover(turn: Turn, change: Switchover): Planned {
  const current = membershipOf(turn.s);
  const { region } = change;
  if (primaryRegionOf(current) === region) return { membership: current };
  const unplaced = current.voters.filter((voter) => voter.region === undefined);
  if (unplaced.length > 0) {
    const reason = `the region of ${formatList(unplaced.map(({ id }) => id))} is not known; the voters are unchanged`;
    return { code: "CONFLICT", reason, hint: "restart every voter with cluster.primary_region" };
  }
  const members = allMembers(current);
  const targets = members.filter((member) => member.region === region && !member.learnerOnly);
  if (targets.length === 0) {
    const reason = `every member of region ${region} has cluster.raft.learner set; the voters are unchanged`;
    return { code: "CONFLICT", reason, hint: "restart them without that setting" };
  }
  const voters = targets.flatMap((member) => asVoter(turn, member) ?? []);
  const ready = voters.filter((voter) => hasCaughtUp(turn, voter, change)).length;
  if (2 * ready <= targets.length) {
    const reason = `only ${ready} of the ${targets.length} members of region ${region} respond and have caught up; the voters are unchanged`;
    const hint = "start or reconnect the others, and see their lag with nornicctl member list";
    return { code: "LAGGING", reason, hint };
  }
  const learners = members
    .filter(({ id }) => !voters.some((voter) => voter.id === id))
    .map((member): Learner => ({ ...member, disk: null, promote: targets.includes(member) }));
  return { membership: { voters, outgoing: current.voters, learners } };
}

/** @returns undefined for a learner that does not respond, whose disk id is therefore unknown */
function asVoter(turn: Turn, member: Member): Member | undefined {
  const { s, options } = turn;
  if (findVoter(membershipOf(s), member.id) !== undefined) return member;
  const peer = leadershipOf(turn).peers.get(member.id);
  if (peer === undefined || !isActive(s, peer, options.ticks.electionTicks)) return undefined;
  return asMember({ ...member, disk: peer.disk });
}

function hasCaughtUp(turn: Turn, voter: Member, { since }: Switchover): boolean {
  if (voter.id === turn.options.id) return true;
  const { index, round } = since ?? { index: turn.s.hard.commit, round: 0 };
  const peer = leadershipOf(turn).peers.get(voter.id);
  if (peer === undefined || peer.disk !== voter.disk) return false;
  if (peer.lost || peer.cutOff || peer.stopping || peer.full) return false;
  return peer.round > round && peer.progress.match >= index;
}
