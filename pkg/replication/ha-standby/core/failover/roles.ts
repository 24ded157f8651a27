import type { LogIndex, NodeId, Term } from "../../../../base/index.ts";
import { appendOwn } from "../../../core/log.ts";
import { inSeconds, leadershipOf, note, refuse } from "../../../core/turn.ts";
import type { LeaseRecord } from "../../../ports/index.ts";
import { advanceCommit, applyCommitted, failPendingRequests } from "../commit.ts";
import { broadcastHeartbeat } from "../heartbeats.ts";
import { newStandbyProgress } from "../standby-progress.ts";
import type { FollowedPrimary, PrimaryState, PromotionAttempt } from "../state.ts";
import { requestArbiter, setEpoch, type Turn } from "../turn.ts";
import { openingEntries } from "./fork.ts";
import { rolledBackPrimary } from "./rolled-back.ts";

const DAMPING_STEPS_MAX = 4;
/** To join the in-sync set takes an exchange with the standby, and then one with the arbiter. */
const JOIN_REQUESTS = 2;

/**
 * HA-18: makes this node primary, and persists the new epoch and its first log entries. The node
 * serves no requests until both are durable.
 */
export function becomePrimary(
  turn: Turn,
  grant: { readonly epoch: Term; readonly leaseAt: number; readonly inSync: readonly NodeId[] },
  attempt: PromotionAttempt,
): void {
  const { s, options } = turn;
  const { cause, reason } = causeOf(turn, attempt);
  const lossText = describeDataLoss(turn, attempt);
  const opening = openingEntries(turn, attempt);
  const pausedSince = attempt.promotionReason === "own" ? null : (s.follow?.lastContactAt ?? null);
  const hasLivePeer = attempt.answers.size + attempt.fenced.size > 0 || s.follow?.yielded === true;
  setEpoch(turn, grant.epoch, options.id);
  s.hasHadPrimary = true;
  s.dampedUntil = s.now + options.ticks.dampingTicks;
  s.claim = null;
  s.failedClaims = 0;
  s.blocked = null;
  s.follow = null;
  s.fenced = false;
  s.aligned = false;
  s.rejoin = null;
  s.early = [];
  const inSync = grant.inSync.filter((id) => options.peers.includes(id));
  s.basis = recordOf(turn, grant.epoch, inSync);
  s.lead = {
    peers: new Map(options.peers.map((id) => [id, newStandbyProgress(s.now, null)])),
    since: s.now,
    readyIndex: (s.log.last + opening.length) as LogIndex,
    heartbeatElapsed: 0,
    sentCommit: 0 as LogIndex,
    round: 0,
    leaseAt: grant.leaseAt,
    renewAt: grant.leaseAt + options.ticks.renewTicks,
    renewal: null,
    inSync,
    pending: null,
    unsettled: [],
    unsureSince: null,
    switchover: null,
    ticket: attempt.ticket,
    cause,
    pausedSince,
    hadAuthority: true,
    stalledDeadline: s.now,
    joinDeadline: s.now + (hasLivePeer ? JOIN_REQUESTS * options.ticks.requestTicks : 0),
    aloneSince: s.now,
  };
  appendOwn(turn, opening);
  note(turn, "became_primary", `${reason}${lossText}`);
  if (options.arbiter === "peer" && options.policy === "availability") {
    note(
      turn,
      "split_brain_possible",
      "there is no arbiter to confirm that the old primary has stopped",
    );
  }
  broadcastHeartbeat(turn);
  advanceCommit(turn);
}

/**
 * Returns why this node became primary: `cause` is a metric label, and `reason` is the text for the
 * history of role changes. That text is a format, which `stored-texts.ts` reads.
 */
function causeOf(
  turn: Turn,
  { promotionReason, ticket }: PromotionAttempt,
): { readonly cause: PrimaryState["cause"]; readonly reason: string } {
  const { s } = turn;
  const { follow } = s;
  if (follow?.yielded === true) return { cause: "order", reason: `${follow.primary} handed over` };
  if (ticket !== null) return { cause: "order", reason: "promoted by an operator" };
  if (promotionReason === "founding")
    return { cause: "founding", reason: "first primary of the pair" };
  if (promotionReason === "own") return { cause: "restart", reason: "it was primary before" };
  return {
    cause: "automatic",
    reason: follow === null ? NEWEST_LOG_REASON : describeSilence(turn, follow),
  };
}

/** HA-34: a message suffix that says whether the new primary may lack acknowledged writes. */
function describeDataLoss(turn: Turn, attempt: PromotionAttempt): string {
  const { promotionReason, fenced } = attempt;
  const { follow } = turn.s;
  const { syncMode, arbiter, policy } = turn.options;
  if (promotionReason === "own" || promotionReason === "founding" || follow?.yielded === true)
    return "";
  if (promotionReason === "order") return "; writes that only other nodes had may be missing";
  if (promotionReason === "follow" && follow !== null) {
    // An old primary with less than it has sent responded from an empty or older disk.
    const sent = Math.max(turn.s.log.last, follow.commit);
    const isConfirmed = (fenced.get(follow.primary)?.last.index ?? -1) >= sent;
    const maySplit = arbiter === "peer" && policy === "availability";
    if (!isConfirmed && (syncMode === "async" || maySplit)) {
      return `; writes that only ${follow.primary} had may be missing`;
    }
  }
  const rolledBack = promotionReason === "all" ? rolledBackPrimary(turn, attempt) : undefined;
  if (rolledBack !== undefined) return `; writes that only ${rolledBack} had may be missing`;
  return "; no acknowledged write is missing";
}

const NEWEST_LOG_REASON = "no node was primary, and this one has the newest writes";

/** Returns a message that says how long the primary has been silent. */
export function describeSilence(turn: Turn, { primary, lastContactAt }: FollowedPrimary): string {
  return `${primary} has been silent for ${inSeconds(turn, turn.s.now - lastContactAt)}`;
}

function recordOf(turn: Turn, epoch: Term, inSync: readonly NodeId[]): LeaseRecord {
  return { epoch, holder: turn.options.id, inSync: [turn.options.id, ...inSync], held: true };
}

/**
 * HA-6, HA-23: gives up the primary role. No further write is acknowledged, and pending writes have
 * an unknown outcome. Only a step-down that is not planned counts as flapping (HA-31).
 */
export function stepDown(turn: Turn, reason: string, { isPlanned = false } = {}): void {
  const { s, options } = turn;
  if (s.lead === null) return;
  const { ticket, switchover, since } = leadershipOf(turn);
  if (!isPlanned && s.now - since < options.ticks.dampingTicks) {
    s.backoffCount = Math.min(s.backoffCount + 1, DAMPING_STEPS_MAX);
    s.dampedUntil = s.now + options.ticks.dampingTicks;
  }
  s.lead = null;
  s.fenced = true;
  s.quietSince = s.now;
  failPendingRequests(turn, reason);
  const left = [ticket, switchover?.ticket ?? null].filter((one) => one !== null);
  refuse(turn, left, "NO_LEADER", reason);
  note(turn, "became_standby", reason);
}

/**
 * HA-39: skips the failover timeout, so that this node starts a promotion attempt at the next timer
 * tick. Used when no other node is about to be promoted.
 */
export function promoteWithoutDelay({ s }: Turn): void {
  s.quietSince = Number.NEGATIVE_INFINITY;
  s.claimAfter = s.now;
}

/**
 * HA-39: steps down and immediately seeks promotion again. Used when a peer has a newer epoch but
 * cannot take over, because this node holds the lease. A step-down soon after promotion normally
 * lengthens the node's failover timeout to damp flapping; this one does not.
 */
export function stepDownToReclaim(turn: Turn, reason: string): void {
  stepDown(turn, reason, { isPlanned: true });
  promoteWithoutDelay(turn);
}

/** Ends a failed promotion attempt and backs off before the next one. */
export function abortPromotion(turn: Turn, reason: string, hint?: string): void {
  const { s, options } = turn;
  if (s.claim === null) return;
  const { ticket, stage } = s.claim;
  if (ticket !== null) refuse(turn, [ticket], "CONFLICT", reason, hint);
  s.claim = null;
  // HA-33: an operator's promotion that failed before it fenced other nodes needs no backoff, which
  // would delay automatic failover.
  if (ticket !== null && stage === "asking") {
    note(turn, "claim_failed", reason);
    return;
  }
  s.failedClaims = Math.min(s.failedClaims + 1, 4);
  const rank = [...options.peers, options.id].sort().indexOf(options.id);
  const { heartbeatTicks } = options.ticks;
  s.claimAfter = s.now + Math.ceil((s.failedClaims * heartbeatTicks) / 2) + rank;
  note(turn, "claim_failed", reason);
}

/** HA-1, HA-3: follows the primary of a newer epoch, or of the current epoch if none was known. */
export function followPrimary(turn: Turn, primary: NodeId, epoch: Term): void {
  const { s } = turn;
  stepDown(turn, `${primary} is primary in epoch ${epoch}`);
  abortPromotion(turn, `${primary} is primary in epoch ${epoch}`);
  setEpoch(turn, epoch, primary);
  s.hasHadPrimary = true;
  s.seen = Math.max(s.seen, epoch) as Term;
  s.basis = null;
  s.fenced = false;
  s.failedClaims = 0;
  s.blocked = null;
  s.claimAfter = s.now;
  s.aligned = false;
  s.early = [];
  // A snapshot install in progress must finish. Any other reconciliation with the old primary's log
  // is abandoned, because the new primary's log may diverge at another index.
  if (s.rejoin?.kind !== "installing") s.rejoin = null;
  s.follow = {
    primary,
    epoch,
    lastContactAt: s.now,
    reportedInSync: false,
    joinedAt: 0 as LogIndex,
    commit: 0 as LogIndex,
    last: 0 as LogIndex,
    gone: false,
    yielded: false,
  };
  applyCommitted(turn);
}

/** HI-10: leaves the primary role to `peer`, and waits for a snapshot from the next primary. */
export function onSuperseded(turn: Turn, peer: NodeId): void {
  const { s } = turn;
  const reason = `${peer} has committed entries that this node lacks`;
  if (s.lead !== null) releaseLease(turn, s.hard.term);
  stepDown(turn, reason);
  abortPromotion(turn, reason);
  s.aligned = false;
  s.lost = true;
  s.superseded = true;
}

/** Releases the lease, so that the next primary need not wait for it to expire. */
export function releaseLease(turn: Turn, epoch: Term): void {
  if (turn.options.arbiter === "lease") requestArbiter(turn, { op: "release", epoch });
}
