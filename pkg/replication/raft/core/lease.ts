/**
 * The leader's lease. Each heartbeat requests a promise not to vote, and the response confirms how
 * long that promise lasts: in any case, and unless the leader's host refuses connections. Both times
 * count from when the heartbeat was sent. Lease reads end with a quorum's first time, so an early
 * election cannot make them stale. Leader tasks end with its second time, so a brief pause does not
 * restart them, and a successor that is elected sooner delays its own tasks until then.
 */
import type { NodeId } from "../../../base/index.ts";
import { setLead } from "../../core/turn.ts";
import type { Heartbeat, HeartbeatResponse, VoteResponse } from "../messages.ts";
import { reachedByQuorum } from "./leader-quorum.ts";
import { memberIds } from "./membership.ts";
import type { Grant, Peer } from "./state.ts";
import { isBootstrapLog, membershipOf, type Turn } from "./turn.ts";

const NEVER = Number.NEGATIVE_INFINITY;
/** Two nodes each count whole ticks, and lose up to one. */
const PARTIAL_TICKS = 2;

const tickMsOf = ({ options }: Turn): number => options.tickMs ?? 10;

/** Lengthens a duration, so that it outlasts the original on the slowest permitted clock. */
function withDrift({ options }: Turn, duration: number): number {
  const { electionTicks, driftTicks } = options.ticks;
  return Math.ceil((duration * electionTicks) / (electionTicks - driftTicks));
}

/** RA-15: the configured lease, extended if it would expire before the peer's next response. */
export function requestedPromiseMs(turn: Turn, { grant }: Peer): number {
  const { leaseTicks, heartbeatTicks, electionTicks, driftTicks } = turn.options.ticks;
  // A lease of at most one heartbeat interval is configured to lapse on any network.
  const needed =
    leaseTicks > heartbeatTicks ? grant.roundTripTicks + heartbeatTicks + PARTIAL_TICKS : 0;
  const ticks = Math.min(Math.max(leaseTicks, needed), electionTicks - driftTicks - PARTIAL_TICKS);
  return withDrift(turn, ticks * tickMsOf(turn));
}

/** RA-5, RA-50: records a promise; by default the longest that this node can have given. */
export function recordPromise(turn: Turn, ticks: number = turn.options.ticks.electionTicks): void {
  const { s } = turn;
  s.promisedUntil = Math.max(s.promisedUntil, s.now + ticks);
  s.tasksFreeAt = Math.max(s.tasksFreeAt, s.now + taskDelayTicksMax(turn));
}

/** RA-51: whether a lease may still rest on a longer election timeout from before the restart. */
export function keepsInheritedPromise(turn: Turn): boolean {
  const { s, options } = turn;
  const ticks = Math.ceil((options.inheritedPromiseMs ?? 0) / tickMsOf(turn));
  if (ticks <= options.ticks.electionTicks || isBootstrapLog(s)) return false;
  const hasPeers = memberIds(membershipOf(s)).some((id) => id !== options.id);
  return hasPeers && s.now < withDrift(turn, ticks) + PARTIAL_TICKS;
}

function taskDelayTicksMax(turn: Turn): number {
  return withDrift(turn, turn.options.ticks.electionTicks) + PARTIAL_TICKS;
}

/** RA-15: gives the requested promise, as far as this node's election timeout allows. */
export function givePromise(turn: Turn, heartbeat: Heartbeat): HeartbeatResponse["promise"] {
  const tickMs = tickMsOf(turn);
  const electionMs = turn.options.ticks.electionTicks * tickMs;
  // The first tick may follow the heartbeat at once.
  const ms = Math.min(heartbeat.promiseMs ?? electionMs, electionMs - tickMs);
  recordPromise(turn, Math.ceil(ms / tickMs) + 1);
  return { ms, electionMs };
}

/**
 * RA-15, RA-50: returns the peer's grant after its response. A peer that confirms no promise
 * grants no read lease, and is assumed to have this leader's election timeout.
 */
export function grantAfter(turn: Turn, { grant }: Peer, { at, promise }: HeartbeatResponse): Grant {
  const { s, options, rules } = turn;
  if (at < grant.requestedAt) return grant;
  const { electionTicks, driftTicks, leaseTicks } = options.ticks;
  const tickMs = tickMsOf(turn);
  const confirmed = ((promise?.ms ?? 0) * (electionTicks - driftTicks)) / (electionTicks * tickMs);
  return {
    requestedAt: at,
    roundTripTicks: s.now - at,
    readTicks: rules.leaseTicks(Math.floor(confirmed), leaseTicks),
    taskTicks: Math.min(electionTicks, Math.floor((promise?.electionMs ?? Infinity) / tickMs)),
  };
}

function deadlineOf(turn: Turn, use: "readTicks" | "taskTicks", ownTicks: number): number {
  const { now, lead } = turn.s;
  if (lead === null) return NEVER;
  return reachedByQuorum(turn, now + ownTicks, ({ grant }) =>
    grant.requestedAt >= lead.leaseFloor ? grant.requestedAt + grant[use] : NEVER,
  );
}

/** RA-15: true if the leader lease guarantees that no other leader can exist, `inTicks` from now. */
export function holdsLease(turn: Turn, inTicks = 0): boolean {
  const { s, options, rules } = turn;
  if (s.lead === null) return false;
  return rules.leaseHolds({
    now: s.now + inTicks,
    deadline: deadlineOf(turn, "readTicks", options.ticks.leaseTicks),
    forfeited: s.lead.leaseForfeited,
  });
}

function taskDeadline(turn: Turn): number {
  const confirmed = deadlineOf(turn, "taskTicks", Infinity);
  return Math.max(confirmed, turn.s.lead?.stalledTaskDeadline ?? NEVER);
}

/**
 * RA-50: the ticks for which this node's leader tasks may still run: 0 if they may not run now, and
 * infinite while it is the only voter.
 */
export function taskLeaseTicks(turn: Turn): number {
  const { s, rules } = turn;
  return rules.mayRunTasks(s.now, s.tasksFreeAt) ? Math.max(0, taskDeadline(turn) - s.now) : 0;
}

/** RA-15, RA-50: a stall ends the read lease, and shortens the tasks' lease by its length. */
export function chargeStall(turn: Turn, missedTicks: number): void {
  const { s, rules } = turn;
  if (s.lead === null) return;
  setLead(turn, {
    stalledTaskDeadline:
      Math.min(taskDeadline(turn), s.now + turn.options.ticks.electionTicks) - missedTicks,
    leaseFloor: rules.leaseFloor(s.now, s.lead.leaseFloor),
  });
}

/** RA-50: how long the tasks of an earlier leader may still run, as far as this voter knows. */
export function taskDelayMs(turn: Turn): number {
  return Math.max(0, turn.s.tasksFreeAt - turn.s.now) * tickMsOf(turn);
}

/**
 * RA-50: takes a vote of this leader's term into account. A quorum of votes includes a node that
 * granted the previous leader's lease. The vote of a leader that has handed over overrides the
 * others: its own tasks are aborted, and it knows the deadline of all earlier ones.
 */
export function delayTasks(
  turn: Turn,
  from: NodeId,
  vote: Pick<VoteResponse, "taskDelayMs">,
): void {
  const { s } = turn;
  const delayMs = vote.taskDelayMs;
  const ticks = delayMs ? Math.ceil(delayMs / tickMsOf(turn)) + 1 : delayMs;
  s.tasksFreeAt =
    from === s.lead?.handedOverBy
      ? s.now + (ticks ?? 0)
      : Math.max(s.tasksFreeAt, s.now + (ticks ?? taskDelayTicksMax(turn)));
}
