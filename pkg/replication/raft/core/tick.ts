import { formatList } from "../../../base/index.ts";
import { inSeconds, leadershipOf, setLead } from "../../core/turn.ts";
import { isEarlyElectionDue } from "./early-election.ts";
import { campaignEarly, onElectionTimeout } from "./election.ts";
import { hearsQuorum } from "./leader-quorum.ts";
import { broadcastHeartbeat } from "./leadership.ts";
import { chargeStall } from "./lease.ts";
import { reconcileMembership } from "./membership-changes.ts";
import { expireForwarded, repeatForwarded } from "./reads.ts";
import { becomeFollower, ELECTION_BACKOFF_MAX } from "./roles.ts";
import { expireTransfer, transferAtShutdown, transferIfDiskFull } from "./transfer.ts";
import type { Turn } from "./turn.ts";

export function onTick(turn: Turn): void {
  const { s } = turn;
  s.now += 1;
  if (s.phase === "starting") return;
  if (s.lead !== null) leaderTick(turn);
  else followerTick(turn);
}

function leaderTick(turn: Turn): void {
  const { s, options } = turn;
  const { heartbeatTicks, diskStallTicks } = options.ticks;
  const lead = leadershipOf(turn);
  setLead(turn, { heartbeatElapsed: lead.heartbeatElapsed + 1 });
  const oldest = s.persists[0];
  if (!hearsQuorum(turn)) {
    s.backoffCount = Math.min(s.backoffCount + 1, ELECTION_BACKOFF_MAX);
    becomeFollower(turn, s.hard.term, null, describeSilentPeers(turn));
    return;
  }
  if (oldest !== undefined && s.now - oldest.at >= diskStallTicks) {
    becomeFollower(
      turn,
      s.hard.term,
      null,
      `its disk has not finished a sync for ${inSeconds(turn, diskStallTicks)}`,
    );
    return;
  }
  const due = lead.heartbeatElapsed + 1 >= heartbeatTicks;
  // Send a heartbeat early when the commit index has advanced, or an idle follower would learn of
  // the commit up to one heartbeat interval late.
  if (due || s.hard.commit > lead.sentCommit) broadcastHeartbeat(turn);
  expireTransfer(turn);
  if (s.lead === null) return;
  if (s.phase === "stopping") transferAtShutdown(turn);
  transferIfDiskFull(turn);
  reconcileMembership(turn);
}

/**
 * RA-42: returns a message that lists the unresponsive peers, logged as the reason why the leader
 * steps down.
 */
function describeSilentPeers(turn: Turn): string {
  const { s, options } = turn;
  const { electionTicks } = options.ticks;
  const silent = [...leadershipOf(turn).peers]
    .filter(([, peer]) => s.now - peer.lastContactAt >= electionTicks)
    .map(([id]) => id);
  return `${formatList(silent)} did not answer for ${inSeconds(turn, electionTicks)}`;
}

function followerTick(turn: Turn): void {
  const { s, options } = turn;
  const { electionTicks } = options.ticks;
  s.sinceLeader += 1;
  s.electionElapsed += 1;
  expireForwarded(turn);
  repeatForwarded(turn);
  if (s.backoffCount > 0 && s.leader !== null && s.now % (4 * electionTicks) === 0)
    s.backoffCount -= 1;
  if (s.electionElapsed >= s.electionTimeout) onElectionTimeout(turn);
  else if (isEarlyElectionDue(turn)) campaignEarly(turn);
}

/**
 * RA-15, RA-49: handles an event loop stall. A leader gives up its read lease and renews it at once.
 * A follower's election timer keeps its count, or repeated stalls would prevent every election.
 */
export function onStalled(turn: Turn, missedTicks: number = Number.POSITIVE_INFINITY): void {
  const { s } = turn;
  s.now += 1;
  if (s.lead === null) return;
  chargeStall(turn, missedTicks);
  broadcastHeartbeat(turn);
}
