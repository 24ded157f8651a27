import { inWords, type NodeId } from "../../../../base/index.js";
import { note, send } from "../../../core/turn.js";
import { lastPosition } from "../../../progress/index.js";
import type { Fence, PositionQuery } from "../../messages.js";
import {
  claimWithoutDelay,
  endClaim,
  releaseLease,
  stepDown,
  stepDownToReclaim,
} from "../roles.js";
import type { Claim, Grounds } from "../state.js";
import { durablePosition, setEpoch, type Turn } from "../turn.js";
import { holdsLease, perhapsInSync } from "./authority.js";
import {
  ahead,
  basisOf,
  behind,
  type Decision,
  fail,
  go,
  missing,
  WAIT,
} from "./promotion-reason.js";

/**
 * HA-3: persists the candidate's epoch before responding. A fence with a lower or equal epoch is
 * refused.
 */
export function onFence(turn: Turn, from: NodeId, message: Fence): void {
  const { s, options } = turn;
  const { term, votedFor } = s.hard;
  const again = message.epoch === term && votedFor === message.candidate && s.lead === null;
  const fenced = again || message.epoch > term;
  if (message.epoch > term && hasLostRace(turn, message)) {
    stepDownToReclaim(turn, `${message.candidate} sought epoch ${message.epoch}`);
    setEpoch(turn, message.epoch, message.candidate);
  } else if (message.epoch > term) {
    if (s.lead !== null) releaseLease(turn, term);
    stepDown(turn, `${message.candidate} fenced this node: ${message.reason}`);
    endClaim(turn, `${message.candidate} seeks epoch ${message.epoch}`);
    setEpoch(turn, message.epoch, message.candidate);
    // Give the candidate one failover timeout and no more: nodes with shorter logs may fence
    // repeatedly.
    s.claimAfter = Math.max(s.claimAfter, s.now + options.ticks.failoverTicks);
    note(turn, "fenced", `${message.candidate} takes over in epoch ${message.epoch}`);
  }
  send(turn, from, {
    kind: "fence_response",
    epoch: s.hard.term,
    forEpoch: message.epoch,
    fenced,
    disk: options.disk,
    last: lastPosition(s.log),
  });
}

/** HA-39: the candidate read the arbiter's record before this primary was granted the lease. */
function hasLostRace(turn: Turn, { candidate, reason }: Fence): boolean {
  if (reason !== "standby_promotion" || !holdsLease(turn)) return false;
  return !perhapsInSync(turn).includes(candidate);
}

export function onPositionQuery(turn: Turn, from: NodeId, query: PositionQuery): void {
  const { s, options } = turn;
  // HA-39: a candidate that queries again in the epoch of its own fence has failed to get the
  // lease.
  const hasFailed = s.hard.votedFor === from && query.epoch === s.hard.term;
  const mayHoldLease = options.arbiter === "lease" && s.basis?.holder === options.id;
  if (hasFailed && mayHoldLease) claimWithoutDelay(turn);
  const hears = s.follow !== null && s.now - s.follow.heardAt < options.ticks.failoverTicks;
  const follows = hears && s.follow?.epoch === s.hard.term && !s.follow.gone && !s.follow.yielded;
  send(turn, from, {
    kind: "position_answer",
    epoch: s.hard.term,
    id: query.id,
    disk: options.disk,
    last: durablePosition(turn),
    primary: s.lead !== null ? options.id : follows ? (s.follow?.primary ?? null) : null,
  });
}

/**
 * HA-20, HA-21: decides whether fencing is complete: the old primary has stopped, and no in-sync
 * standby has a newer log.
 */
export function isClear(turn: Turn, claim: Claim, grounds: Grounds): Decision {
  const { s, options } = turn;
  if (s.durable < s.log.last || s.persistedSeq < s.persistSeq) return WAIT;
  const isGranted = grounds === "own" && options.arbiter === "lease";
  if (isGranted || grounds === "founding") return go(grounds);
  const acked = (id: NodeId) => claim.fenced.has(id);
  const late = s.now - claim.since >= options.ticks.fenceTicks;
  if (grounds === "own") {
    const unsure = [...claim.answers.keys()].filter((id) => !acked(id));
    if (unsure.length === 0) return best(turn, claim, grounds);
    return late ? missing(turn, unsure) : WAIT;
  }
  const settled = late || options.peers.every((id) => acked(id) || isGone(turn, id));
  const silent = options.peers.filter((id) => !acked(id));
  if (grounds === "all") {
    if (silent.length === 0) return best(turn, claim, grounds);
    return late ? missing(turn, silent) : WAIT;
  }
  if (grounds === "order") return byOrder(turn, claim, settled);
  if (!settled) return WAIT;
  const old = s.follow?.primary ?? null;
  const unheard = mustHear(turn, claim, old);
  if (unheard.length > 0) return missing(turn, unheard);
  if (!hasStopped(turn, claim, old)) return WAIT;
  if (options.syncMode !== "sync") return best(turn, claim, grounds);
  // An in-sync standby has every write acknowledged in that epoch, even if other logs are longer.
  const epoch = s.follow?.epoch ?? 0;
  const later = [...claim.fenced].find(([, { last }]) => last.term > epoch)?.[0];
  return later === undefined ? go(grounds) : behind(turn, later, true);
}

function isGone(turn: Turn, id: NodeId): boolean {
  const { follow } = turn.s;
  return follow?.primary === id && (follow.gone || follow.yielded);
}

function best(turn: Turn, claim: Claim, grounds: Grounds): Decision {
  const better = ahead(turn, [...claim.fenced]);
  return better === undefined ? go(grounds) : behind(turn, better, true);
}

/** The nodes whose fence response is required and still missing. */
function mustHear(turn: Turn, claim: Claim, old: NodeId | null): readonly NodeId[] {
  const { options, rules } = turn;
  const acked = (id: NodeId) => claim.fenced.has(id);
  let needed: readonly NodeId[] = [];
  if (options.arbiter === "peer") {
    if (options.policy === "consistency") needed = options.peers;
  } else if (options.syncMode === "semi_sync" && claim.record !== null) {
    needed = basisOf(turn, claim.record).inSync.filter((id) => id !== options.id);
  }
  const others = needed.filter((id) => id !== old);
  return rules.mustHear(others, acked) ? [] : others.filter((id) => !acked(id));
}

/**
 * HA-20: the old primary has confirmed that it stopped, or this node's last promise to it has
 * expired.
 */
function hasStopped(turn: Turn, claim: Claim, old: NodeId | null): boolean {
  const { s, rules, options } = turn;
  if (s.follow?.yielded === true || (old !== null && claim.fenced.has(old))) return true;
  if (!rules.promiseIsOver(s.now, s.promiseUntil)) return false;
  if (options.arbiter === "lease" || options.policy === "consistency") return true;
  const { fenceTicks, driftTicks } = options.ticks;
  return s.now - claim.since >= fenceTicks + driftTicks;
}

/** HA-22: a forced promotion may lose writes, but must not create a second primary. */
function byOrder(turn: Turn, claim: Claim, settled: boolean): Decision {
  const { s, options, rules } = turn;
  const { record, fenced } = claim;
  if (!settled) return WAIT;
  if (claim.othersStopped) return go("order");
  if (record === null) return missing(turn, options.peers);
  const { holder, inSync } = record;
  const others = inSync.filter((id) => id !== holder);
  if (holder === options.id || holder === null || fenced.has(holder)) return go("order");
  if (others.length === 0) return go("order");
  if (others.includes(options.id)) {
    return rules.promiseIsOver(s.now, s.promiseUntil) ? go("order") : WAIT;
  }
  const withdrawn = others.flatMap((id) => fenced.get(id) ?? []);
  if (withdrawn.length === 0) {
    const who = inWords([holder, ...others]);
    return fail(
      `${holder} may still be primary with the support of ${inWords(others)}; none of them answers`,
      `if ${who} are stopped: nornicctl promote --force --others-stopped`,
    );
  }
  const since = Math.min(...withdrawn.map(({ at }) => at));
  return s.now - since > options.ticks.ttlTicks ? go("order") : WAIT;
}
