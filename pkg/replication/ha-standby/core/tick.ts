import { leadershipOf, note, refuse, setLead } from "../../core/turn.ts";
import { advanceCommit, releaseDeferredAcks, releaseReadyReads } from "./commit.ts";
import {
  advanceSwitchover,
  switchOverIfDiskFull,
  switchOverIfSyncOverdue,
} from "./failover/admin-commands.ts";
import {
  authorityDeadline,
  isRenewingAfterStall,
  mayServeReads,
  noteAuthority,
} from "./failover/authority.ts";
import { updateInSyncSet } from "./failover/in-sync.ts";
import { maintainLease, renewLease } from "./failover/lease.ts";
import {
  AUTOMATIC,
  advancePromotion,
  sendFences,
  sendPositionQueries,
  startPromotion,
} from "./failover/promotion.ts";
import { describeSilence } from "./failover/roles.ts";
import { broadcastHeartbeat } from "./heartbeats.ts";
import type { Turn } from "./turn.ts";

export function onTick(turn: Turn): void {
  const { s } = turn;
  s.now += 1;
  if (s.phase === "starting") return;
  if (s.now > s.dampedUntil) s.backoffCount = 0;
  if (s.lead !== null) primaryTick(turn);
  else standbyTick(turn);
}

function primaryTick(turn: Turn): void {
  const { s, options } = turn;
  maintainLease(turn);
  const lead = leadershipOf(turn);
  setLead(turn, { heartbeatElapsed: lead.heartbeatElapsed + 1 });
  const due = lead.heartbeatElapsed + 1 >= options.ticks.heartbeatTicks;
  // Also send a heartbeat when the commit index has advanced. An idle standby would otherwise learn
  // of the last commit one heartbeat interval late.
  if (due || s.hard.commit > lead.sentCommit) broadcastHeartbeat(turn);
  if (noteAuthority(turn)) {
    advanceCommit(turn);
    releaseDeferredAcks(turn);
    releaseReadyReads(turn);
  } else if (!mayServeReads(turn) && !isRenewingAfterStall(turn)) failPendingReads(turn);
  switchOverIfDiskFull(turn);
  switchOverIfSyncOverdue(turn);
  advanceSwitchover(turn);
  updateInSyncSet(turn);
}

/**
 * Fails the pending reads of a primary that cannot confirm its role, because their results could be
 * stale.
 */
function failPendingReads(turn: Turn): void {
  const { s } = turn;
  const tickets = s.readyReads.map(({ ticket }) => ticket);
  refuse(turn, tickets, "NO_LEADER", "the primary cannot confirm that it is still primary");
  if (tickets.length > 0) s.readyReads = [];
}

function standbyTick(turn: Turn): void {
  const { s, options } = turn;
  if (s.claim !== null) {
    if (s.now % options.ticks.heartbeatTicks === 0) {
      sendPositionQueries(turn);
      sendFences(turn);
    }
    advancePromotion(turn);
    return;
  }
  if (s.phase !== "ready" || s.lost || s.now < s.claimAfter) return;
  if (s.rejoin?.kind === "installing") return;
  const skipsTimeout = s.follow !== null && (s.follow.gone || s.follow.yielded);
  const timeoutTicks = options.ticks.failoverTicks * (1 + s.backoffCount) + staggerTicks(turn);
  if (!skipsTimeout && s.now - s.quietSince < timeoutTicks) return;
  const isFirst = s.failedClaims === 0;
  if (
    isFirst &&
    s.follow !== null &&
    s.follow.lastContactAt === s.quietSince &&
    !s.follow.yielded
  ) {
    note(turn, "primary_lost", describeSilence(turn, s.follow));
  }
  startPromotion(turn, AUTOMATIC);
}

/**
 * Returns the extra timer ticks that this node adds to its failover timeout. They differ by node,
 * so that standbys do not seek promotion at the same time.
 */
function staggerTicks(turn: Turn): number {
  const { id, peers } = turn.options;
  return 2 * [...peers, id].sort().indexOf(id);
}

/**
 * HA-4: handles an event loop stall. A primary may acknowledge writes only while it holds a lease,
 * or its standbys' time-limited promises not to seek promotion. After a stall,
 * both count as expired. The primary renews them at once, so writes pause for one round trip only.
 * Its leader tasks continue, unless the stall has used up the rest of the lease.
 */
export function onStalled(turn: Turn, missedTicks: number = Number.POSITIVE_INFINITY): void {
  const { s, options } = turn;
  s.now += 1;
  if (s.lead !== null) {
    const deadline = Math.max(s.lead.stalledDeadline, authorityDeadline(turn));
    setLead(turn, { stalledDeadline: deadline + 1 - missedTicks });
  }
  s.floor = s.now;
  if (s.lead === null) return;
  noteAuthority(turn);
  if (options.arbiter === "lease") renewLease(turn);
  broadcastHeartbeat(turn);
}
