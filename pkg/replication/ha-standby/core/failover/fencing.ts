import { formatList, NO_POSITION, type NodeId } from "../../../../base/index.ts";
import { note, send } from "../../../core/turn.ts";
import { lastPosition } from "../../../progress/index.ts";
import type { Fence, PositionQuery } from "../../messages.ts";
import { promiseTicks } from "../options.ts";
import type { PromotionAttempt, PromotionReason } from "../state.ts";
import { durablePosition, setEpoch, type Turn } from "../turn.ts";
import { holdsLease, possiblyInSync } from "./authority.ts";
import {
  basisOf,
  type Decision,
  fail,
  failBehind,
  failUnreachable,
  findNewerLog,
  proceed,
  WAIT,
} from "./promotion-reason.ts";
import {
  abortPromotion,
  promoteWithoutDelay,
  releaseLease,
  stepDown,
  stepDownToReclaim,
} from "./roles.ts";

/**
 * HA-3: handles a fence request, in which a candidate for primary asks this node to reject all
 * older epochs. The candidate's epoch is persisted before the response. A request whose epoch is
 * not newer is refused, unless it repeats the accepted one.
 */
export function onFence(turn: Turn, from: NodeId, message: Fence): void {
  const { s, options } = turn;
  const { term, votedFor } = s.hard;
  const isRepeated = message.epoch === term && votedFor === message.candidate && s.lead === null;
  const fenced = isRepeated || message.epoch > term;
  if (message.epoch > term && hasLostRace(turn, message)) {
    stepDownToReclaim(turn, `${message.candidate} sought epoch ${message.epoch}`);
    setEpoch(turn, message.epoch, message.candidate);
  } else if (message.epoch > term) {
    if (s.lead !== null) releaseLease(turn, term);
    stepDown(turn, `${message.candidate} fenced this node: ${message.reason}`, {
      isPlanned: message.reason === "ordered",
    });
    abortPromotion(turn, `${message.candidate} seeks epoch ${message.epoch}`);
    setEpoch(turn, message.epoch, message.candidate);
    // Delay this node's own attempt to become primary by only one failover timeout. A candidate
    // with a shorter log may send fence requests repeatedly, and must not block this node forever.
    s.claimAfter = Math.max(s.claimAfter, s.now + options.ticks.failoverTicks);
    note(turn, "fenced", `${message.candidate} takes over in epoch ${message.epoch}`);
  }
  send(turn, from, {
    kind: "fence_response",
    epoch: s.hard.term,
    forEpoch: message.epoch,
    fenced,
    disk: options.disk,
    last: s.superseded ? NO_POSITION : lastPosition(s.log),
  });
}

/**
 * HA-39: whether the candidate can no longer acquire the primary's lease. That is so if this node
 * holds the lease and does not count the candidate as in sync. The candidate's information that it
 * was in sync is then outdated.
 */
function hasLostRace(turn: Turn, { candidate, reason }: Fence): boolean {
  if (reason !== "standby_promotion" || !holdsLease(turn)) return false;
  return !possiblyInSync(turn).includes(candidate);
}

export function onPositionQuery(turn: Turn, from: NodeId, query: PositionQuery): void {
  const { s, options } = turn;
  // HA-39: a candidate begins each promotion attempt by querying its peers' log positions. A new
  // query in the epoch that this node already granted to that candidate means that its attempt
  // failed. If this node held the lease before, it may then reacquire the lease at once.
  const hasFailed = s.hard.votedFor === from && query.epoch === s.hard.term;
  const mayHoldLease = options.arbiter === "lease" && s.basis?.holder === options.id;
  if (hasFailed && mayHoldLease) promoteWithoutDelay(turn);
  const isInContact =
    s.follow !== null && s.now - s.follow.lastContactAt < options.ticks.failoverTicks;
  const follows =
    isInContact && s.follow?.epoch === s.hard.term && !s.follow.gone && !s.follow.yielded;
  send(turn, from, {
    kind: "position_answer",
    epoch: s.hard.term,
    id: query.id,
    disk: options.disk,
    last: s.superseded ? NO_POSITION : durablePosition(turn),
    ...(s.superseded ? { superseded: true } : { commit: s.hard.commit }),
    primary: s.lead !== null ? options.id : follows ? (s.follow?.primary ?? null) : null,
  });
}

/**
 * HA-20, HA-21: decides whether fencing is complete: the old primary has stopped, and no in-sync
 * standby has a newer log.
 */
export function decideAfterFencing(
  turn: Turn,
  attempt: PromotionAttempt,
  promotionReason: PromotionReason,
): Decision {
  const { s, options } = turn;
  if (s.durable < s.log.last || s.persistedSeq < s.persistSeq) return WAIT;
  const isGranted = promotionReason === "own" && options.arbiter === "lease";
  if (isGranted || promotionReason === "founding") return proceed(promotionReason);
  const acked = (id: NodeId) => attempt.fenced.has(id);
  const isTimedOut = s.now - attempt.since >= options.ticks.fenceTicks;
  if (promotionReason === "own") {
    const unfenced = [...attempt.answers.keys()].filter((id) => !acked(id));
    if (unfenced.length === 0) return proceedIfNewestFenced(turn, attempt, promotionReason);
    return isTimedOut ? failUnreachable(turn, unfenced) : WAIT;
  }
  const settled = isTimedOut || options.peers.every((id) => acked(id) || isGone(turn, id));
  const silent = options.peers.filter((id) => !acked(id));
  if (promotionReason === "all") {
    if (silent.length === 0) return proceedIfNewestFenced(turn, attempt, promotionReason);
    return isTimedOut ? failUnreachable(turn, silent) : WAIT;
  }
  if (promotionReason === "order") return decideForced(turn, attempt, settled);
  if (!settled) return WAIT;
  const old = s.follow?.primary ?? null;
  const unanswered = missingFenceResponses(turn, attempt, old);
  if (unanswered.length > 0) return failUnreachable(turn, unanswered);
  if (!hasStopped(turn, attempt, old)) return WAIT;
  if (options.syncMode !== "sync") return proceedIfNewestFenced(turn, attempt, promotionReason);
  // In `sync` mode this candidate has every write that the old primary acknowledged. A peer's log
  // therefore blocks the promotion only if it has a later epoch, not if it is merely longer.
  const epoch = s.follow?.epoch ?? 0;
  const later = [...attempt.fenced].find(([, { last }]) => last.term > epoch)?.[0];
  return later === undefined ? proceed(promotionReason) : failBehind(turn, later, true);
}

function isGone(turn: Turn, id: NodeId): boolean {
  const { follow } = turn.s;
  return follow?.primary === id && (follow.gone || follow.yielded);
}

function proceedIfNewestFenced(
  turn: Turn,
  attempt: PromotionAttempt,
  promotionReason: PromotionReason,
): Decision {
  const newer = findNewerLog(turn, [...attempt.fenced]);
  return newer === undefined ? proceed(promotionReason) : failBehind(turn, newer, true);
}

/**
 * The nodes that must still confirm that they reject older epochs before this node can become
 * primary.
 */
function missingFenceResponses(
  turn: Turn,
  attempt: PromotionAttempt,
  old: NodeId | null,
): readonly NodeId[] {
  const { options, rules } = turn;
  const acked = (id: NodeId) => attempt.fenced.has(id);
  let needed: readonly NodeId[] = [];
  if (options.arbiter === "peer") {
    if (options.policy === "consistency") needed = options.peers;
  } else if (options.syncMode === "semi_sync" && attempt.record !== null) {
    needed = basisOf(turn, attempt.record).inSync.filter((id) => id !== options.id);
  }
  const others = needed.filter((id) => id !== old);
  return rules.haveAllResponded(others, acked) ? [] : others.filter((id) => !acked(id));
}

/**
 * HA-20: whether the old primary can no longer acknowledge writes. Either it has confirmed that it
 * stepped down, or the time for which this node promised it not to seek promotion has passed.
 */
function hasStopped(turn: Turn, attempt: PromotionAttempt, old: NodeId | null): boolean {
  const { s, rules, options } = turn;
  if (s.follow?.yielded === true || (old !== null && attempt.fenced.has(old))) return true;
  if (!rules.hasPromiseExpired(s.now, s.promiseUntil)) return false;
  if (options.arbiter === "lease" || options.policy === "consistency") return true;
  const { fenceTicks, driftTicks } = options.ticks;
  return s.now - attempt.since >= fenceTicks + driftTicks;
}

/**
 * HA-22: decides whether a forced promotion proceeds, waits or fails. It may lose writes, but must
 * not create a second primary.
 */
function decideForced(turn: Turn, attempt: PromotionAttempt, settled: boolean): Decision {
  const { s, options, rules } = turn;
  const { record, fenced } = attempt;
  if (!settled) return WAIT;
  if (attempt.othersStopped) return proceed("order");
  if (record === null) return failUnreachable(turn, options.peers);
  const { holder, inSync } = record;
  const others = inSync.filter((id) => id !== holder);
  if (holder === options.id || holder === null || fenced.has(holder)) return proceed("order");
  if (others.length === 0) return proceed("order");
  if (others.includes(options.id)) {
    return rules.hasPromiseExpired(s.now, s.promiseUntil) ? proceed("order") : WAIT;
  }
  const withdrawn = others.flatMap((id) => fenced.get(id) ?? []);
  if (withdrawn.length === 0) {
    const names = formatList([holder, ...others]);
    return fail(
      `${holder} may still be primary with the support of ${formatList(others)}; none of them answers`,
      `if ${names} are stopped: nornicctl promote --force --others-stopped`,
    );
  }
  const since = Math.min(...withdrawn.map(({ at }) => at));
  return s.now - since >= promiseTicks(options) ? proceed("order") : WAIT;
}
