import type { NodeId, Term } from "../../../../base/index.ts";
import { note, send } from "../../../core/turn.ts";
import type { LeaseResponse } from "../../../ports/index.ts";
import type { FenceResponse, PositionAnswer } from "../../messages.ts";
import type { ArbiterOutcome } from "../effects.ts";
import type { PromotionAttempt, PromotionReason } from "../state.ts";
import { nextRequestId, requestArbiter, setEpoch, type Turn } from "../turn.ts";
import { decideAfterFencing } from "./fencing.ts";
import { isSameSet } from "./lease.ts";
import {
  ARBITER_UNREACHABLE,
  arbiterRefusal,
  basisOf,
  decidePromotion,
  type Failure,
  findNewerLog,
  isRecordLost,
} from "./promotion-reason.ts";
import { abortPromotion, becomePrimary, releaseLease } from "./roles.ts";

type PromotionOptions = Pick<PromotionAttempt, "ticket" | "force" | "othersStopped">;
export const AUTOMATIC: PromotionOptions = { ticket: null, force: false, othersStopped: false };

/**
 * How many times a promotion attempt restarts because the in-sync set changed concurrently. After
 * that, the attempt fails.
 */
const ATTEMPT_RESTARTS_MAX = 3;

/**
 * HA-18: starts an attempt to become primary. The node queries its peers' log positions, fences
 * them (makes them reject older epochs), acquires the lease from the arbiter, then serves requests.
 */
export function startPromotion(turn: Turn, request: PromotionOptions, round = 0): void {
  const { s, options } = turn;
  const id =
    options.arbiter === "lease" ? requestArbiter(turn, { op: "read" }) : nextRequestId(turn);
  const { ticket, force, othersStopped } = request;
  s.claim = {
    ticket,
    force,
    othersStopped,
    round,
    stage: "asking",
    since: s.now,
    id,
    record: null,
    answers: new Map(),
    promotionReason: null,
    epoch: 0 as Term,
    fenced: new Map(),
  };
  const reason = ticket === null ? "no contact with a primary" : "requested by an operator";
  note(turn, "claim_started", round === 0 ? reason : "the in-sync set has changed");
  sendPositionQueries(turn);
  advancePromotion(turn);
}

export function sendPositionQueries(turn: Turn): void {
  const { s, options } = turn;
  if (s.claim?.stage !== "asking") return;
  const { id, answers } = s.claim;
  for (const to of options.peers) {
    if (!answers.has(to)) send(turn, to, { kind: "position_query", epoch: s.hard.term, id });
  }
}

function updateAttempt(turn: Turn, change: Partial<PromotionAttempt>): void {
  if (turn.s.claim !== null) turn.s.claim = { ...turn.s.claim, ...change };
}

export function onPositionResponse(turn: Turn, from: NodeId, answer: PositionAnswer): void {
  const { s } = turn;
  s.seen = Math.max(s.seen, answer.epoch) as Term;
  if (s.claim?.stage !== "asking" || s.claim.id !== answer.id) return;
  updateAttempt(turn, { answers: new Map(s.claim.answers).set(from, answer) });
  advancePromotion(turn);
}

export function onFenceResponse(turn: Turn, from: NodeId, answer: FenceResponse): void {
  const { s } = turn;
  s.seen = Math.max(s.seen, answer.epoch) as Term;
  if (s.claim?.stage !== "fencing" || s.claim.epoch !== answer.forEpoch) return;
  if (!answer.fenced) {
    abortPromotion(turn, `${from} knows epoch ${answer.epoch}`);
    return;
  }
  if (isPassedOver(turn, from, answer)) return;
  const { last } = answer;
  updateAttempt(turn, { fenced: new Map(s.claim.fenced).set(from, { last, at: s.now }) });
  advancePromotion(turn);
}

/**
 * HA-46: a primary that did not resume when it was deferred to is treated as unreachable. One that
 * accepts connections but cannot dial the arbiter would otherwise block every failover.
 */
function isPassedOver(turn: Turn, from: NodeId, answer: FenceResponse): boolean {
  const { follow, claim } = turn.s;
  if (follow?.wasDeferredTo !== true || follow.primary !== from) return false;
  if (claim?.promotionReason !== "follow" || claim.ticket !== null) return false;
  return answer.last.term === follow.epoch && findNewerLog(turn, [[from, answer]]) !== undefined;
}

/** Handles the arbiter's response to a request of the current promotion attempt. */
export function onPromotionArbiterResponse(
  turn: Turn,
  { id, answer, refusal }: ArbiterOutcome,
): void {
  const { s } = turn;
  if (answer !== null) s.seen = Math.max(s.seen, answer.record.epoch) as Term;
  const { claim: attempt } = s;
  if (attempt === null || attempt.id !== id) return;
  if (answer === null) {
    failPromotion(turn, refusal === undefined ? ARBITER_UNREACHABLE : arbiterRefusal(refusal));
  } else if (attempt.stage === "asking") {
    updateAttempt(turn, { record: answer.record });
    advancePromotion(turn);
  } else if (attempt.stage === "acquiring") {
    const { record } = answer;
    if (hasInSyncSetChanged(answer, attempt)) {
      startPromotion(turn, attempt, attempt.round + 1);
    } else if (!answer.ok) {
      abortPromotion(turn, `the arbiter holds epoch ${record.epoch} of ${record.holder}`);
    } else if (!isGrantUnexpired(turn, attempt)) {
      abortPromotion(turn, "the granted lease has already expired");
    } else if (isForced(attempt) && record.epoch !== attempt.epoch) {
      releaseLease(turn, record.epoch);
      abortPromotion(turn, "another node became primary during the promotion");
    } else {
      const { epoch, inSync } = record;
      becomePrimary(turn, { epoch, leaseAt: attempt.since, inSync }, attempt);
    }
  }
}

/**
 * HA-32: whether the lease was refused because the in-sync set changed after the candidate read it.
 */
function hasInSyncSetChanged({ ok, record }: LeaseResponse, attempt: PromotionAttempt): boolean {
  if (ok || attempt.record === null || attempt.round >= ATTEMPT_RESTARTS_MAX) return false;
  const { epoch, inSync } = attempt.record;
  return record.epoch === epoch && !isSameSet(record.inSync, inSync);
}

/**
 * HA-4: whether the lease just granted is still valid. As for a renewal, its TTL counts from the
 * time the request was sent.
 */
function isGrantUnexpired(turn: Turn, attempt: PromotionAttempt): boolean {
  const { s, rules, options } = turn;
  const { ttlTicks, driftTicks } = options.ticks;
  return rules.isUnexpired({
    now: s.now,
    requestedAt: attempt.since,
    floor: s.floor,
    ttlTicks,
    driftTicks,
  });
}

const isForced = ({ promotionReason, force }: PromotionAttempt) =>
  promotionReason === "all" ||
  (promotionReason === "order" && force) ||
  (promotionReason === "founding" && force);

function failPromotion(turn: Turn, { reason, hint, blocked }: Failure): void {
  turn.s.blocked = blocked ?? null;
  abortPromotion(turn, reason, hint);
}

/** Re-evaluates the promotion attempt after new information or a tick. */
export function advancePromotion(turn: Turn): void {
  const { s, options } = turn;
  const { claim: attempt } = s;
  if (attempt === null) return;
  if (attempt.stage === "asking") {
    const decision = decidePromotion(turn, attempt);
    if (decision.kind === "fail") failPromotion(turn, decision);
    if (decision.kind === "go") fence(turn, attempt, decision.promotionReason);
  } else if (attempt.stage === "fencing" && attempt.promotionReason !== null) {
    const decision = decideAfterFencing(turn, attempt, attempt.promotionReason);
    if (decision.kind === "fail") {
      abortPromotion(turn, decision.reason, decision.hint);
      if (decision.yields) backOff(turn, attempt);
    }
    if (decision.kind === "go") acquire(turn, attempt);
  } else if (s.now - attempt.since >= options.ticks.requestTicks) {
    failPromotion(turn, ARBITER_UNREACHABLE);
  }
}

/**
 * HA-21: delays this node's next promotion attempt after it has found a peer with a newer log.
 * Every attempt by this node makes the peer postpone its own attempt, so early retries could
 * prevent that peer from ever being promoted.
 */
function backOff(turn: Turn, attempt: PromotionAttempt): void {
  const { s, options } = turn;
  const nodes = options.peers.length + 1;
  const { follow } = s;
  const defersToPrimary =
    options.arbiter === "lease" && follow !== null && attempt.fenced.has(follow.primary);
  // The primary is prompted to resume, so earlier failed attempts are no reason to wait longer.
  const timeouts = defersToPrimary && follow.wasDeferredTo !== true ? 2 : 1 + s.failedClaims;
  s.claimAfter = s.now + options.ticks.failoverTicks * timeouts + 2 * nodes;
  if (!defersToPrimary) return;
  s.follow = { ...follow, wasDeferredTo: true };
  // HA-39: a query in the granted epoch lets the fenced primary reacquire the lease at once.
  send(turn, follow.primary, { kind: "position_query", epoch: s.hard.term, id: attempt.id });
}

function fence(turn: Turn, attempt: PromotionAttempt, promotionReason: PromotionReason): void {
  const { s, options } = turn;
  // A candidate stops reconciling its log with the old primary's, unless it is already installing a
  // snapshot.
  if (s.rejoin !== null && s.rejoin.kind !== "installing") {
    s.rejoin = null;
    s.aligned = false;
  }
  const known = [...attempt.answers.values()].map((answer) => answer.epoch);
  // An unreachable node may have used higher epochs than any responding node knows of.
  const hasUnreachablePeers =
    attempt.ticket !== null && attempt.answers.size < options.peers.length;
  const isUnrecorded = options.arbiter === "peer" || isRecordLost(turn, attempt);
  const needsEpochGap = isUnrecorded && (promotionReason === "order" || hasUnreachablePeers);
  const highest = Math.max(s.hard.term, s.seen, attempt.record?.epoch ?? 0, ...known);
  const epoch = nextEpoch(turn, highest + (needsEpochGap ? FORCED_EPOCH_GAP : 0));
  setEpoch(turn, epoch, options.id);
  updateAttempt(turn, { stage: "fencing", since: s.now, promotionReason, epoch });
  sendFences(turn);
}

/**
 * HA-22: epoch increment of a manual promotion without an arbiter's record, to outrank epochs that
 * unreachable nodes may have used.
 */
const FORCED_EPOCH_GAP = 1000;

/**
 * HA-1: returns the epoch to propose, above `highest`. Without an arbiter, the epoch modulo the
 * number of nodes must equal this node's position among the sorted node ids, so two nodes never
 * choose the same epoch.
 */
function nextEpoch(turn: Turn, highest: number): Term {
  const { id, peers, arbiter } = turn.options;
  if (arbiter === "lease") return (highest + 1) as Term;
  const nodes = [...peers, id].sort();
  let epoch = highest + 1;
  while (epoch % nodes.length !== nodes.indexOf(id)) epoch += 1;
  return epoch as Term;
}

export function sendFences(turn: Turn): void {
  const { s, options } = turn;
  const { claim: attempt } = s;
  if (attempt?.stage !== "fencing" || attempt.promotionReason === "founding") return;
  // A former primary that reacquires the lease need not fence its peers, because the arbiter grants
  // each epoch to only one node. Without an arbiter it must fence them: a peer may have become
  // primary since reporting its log position.
  if (attempt.promotionReason === "own" && options.arbiter === "lease") return;
  for (const to of options.peers) {
    if (attempt.fenced.has(to)) continue;
    const reason = attempt.ticket === null ? "standby_promotion" : "ordered";
    send(turn, to, { kind: "fence", epoch: attempt.epoch, candidate: options.id, reason });
  }
}

function acquire(turn: Turn, attempt: PromotionAttempt): void {
  const { s, options } = turn;
  const { epoch, record, promotionReason } = attempt;
  if (options.arbiter === "peer") {
    const alone =
      promotionReason === "order" ||
      (promotionReason === "follow" && options.policy === "consistency");
    // Writes would otherwise wait a second failover timeout for the primary that has just failed.
    const mayOmit = promotionReason === "follow" && options.syncMode === "semi_sync";
    const hasFailed = (id: NodeId): boolean =>
      mayOmit && id === s.follow?.primary && !s.follow.yielded && !attempt.fenced.has(id);
    const inSync = alone ? [] : options.peers.filter((id) => !hasFailed(id));
    becomePrimary(turn, { epoch, leaseAt: s.now, inSync }, attempt);
    return;
  }
  if (record !== null && (promotionReason === "follow" || promotionReason === "own")) {
    s.basis = basisOf(turn, record);
  }
  const force = isForced(attempt);
  const ifEpoch = record?.epoch ?? (0 as Term);
  const ifInSync = turn.rules.expectedInSyncSet(record?.inSync ?? []);
  const inSync = [options.id];
  const id = requestArbiter(turn, { op: "acquire", epoch, ifEpoch, ifInSync, inSync, force });
  updateAttempt(turn, { stage: "acquiring", since: s.now, id });
}
