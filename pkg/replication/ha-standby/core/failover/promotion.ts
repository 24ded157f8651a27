import type { NodeId, Term } from "../../../../base/index.js";
import { note, send } from "../../../core/turn.js";
import type { LeaseAnswer } from "../../../ports/index.js";
import type { FenceResponse, PositionAnswer } from "../../messages.js";
import type { ArbiterOutcome } from "../effects.js";
import { isSameSet } from "../lease.js";
import { becomePrimary, endClaim, releaseLease } from "../roles.js";
import type { Claim, Grounds } from "../state.js";
import { askArbiter, setEpoch, type Turn, takeId } from "../turn.js";
import { isClear } from "./fencing.js";
import { ARBITER_SILENT, basisOf, decide } from "./promotion-reason.js";

type Order = Pick<Claim, "ticket" | "force" | "othersStopped">;
export const BY_ITSELF: Order = { ticket: null, force: false, othersStopped: false };

/** Restarts of a promotion attempt after concurrent changes of the in-sync set, before it fails. */
const CLAIM_ROUNDS_MAX = 3;

/** HA-18: starts a promotion attempt: query log positions, fence, acquire the lease, then serve. */
export function startClaim(turn: Turn, order: Order, round = 0): void {
  const { s, options } = turn;
  const id = options.arbiter === "lease" ? askArbiter(turn, { op: "read" }) : takeId(turn);
  const { ticket, force, othersStopped } = order;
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
    grounds: null,
    epoch: 0 as Term,
    fenced: new Map(),
  };
  const reason = ticket === null ? "no contact with a primary" : "requested by an operator";
  note(turn, "claim_started", round === 0 ? reason : "the in-sync set has changed");
  for (const to of options.peers)
    send(turn, to, { kind: "position_query", epoch: s.hard.term, id });
  advanceClaim(turn);
}

function setClaim(turn: Turn, change: Partial<Claim>): void {
  if (turn.s.claim !== null) turn.s.claim = { ...turn.s.claim, ...change };
}

export function onPositionAnswer(turn: Turn, from: NodeId, answer: PositionAnswer): void {
  const { s } = turn;
  s.seen = Math.max(s.seen, answer.epoch) as Term;
  if (s.claim?.stage !== "asking" || s.claim.id !== answer.id) return;
  setClaim(turn, { answers: new Map(s.claim.answers).set(from, answer) });
  advanceClaim(turn);
}

export function onFenceResponse(turn: Turn, from: NodeId, answer: FenceResponse): void {
  const { s } = turn;
  s.seen = Math.max(s.seen, answer.epoch) as Term;
  if (s.claim?.stage !== "fencing" || s.claim.epoch !== answer.forEpoch) return;
  if (!answer.fenced) {
    endClaim(turn, `${from} knows epoch ${answer.epoch}`);
    return;
  }
  const { last } = answer;
  setClaim(turn, { fenced: new Map(s.claim.fenced).set(from, { last, at: s.now }) });
  advanceClaim(turn);
}

/** Handles the arbiter's response to a request of the current promotion attempt. */
export function onClaimAnswer(turn: Turn, { id, answer }: ArbiterOutcome): void {
  const { s } = turn;
  if (answer !== null) s.seen = Math.max(s.seen, answer.record.epoch) as Term;
  const { claim } = s;
  if (claim === null || claim.id !== id) return;
  if (answer === null) {
    endClaim(turn, ARBITER_SILENT.reason, ARBITER_SILENT.hint);
  } else if (claim.stage === "asking") {
    setClaim(turn, { record: answer.record });
    advanceClaim(turn);
  } else if (claim.stage === "acquiring") {
    const { record } = answer;
    if (isOvertaken(answer, claim)) {
      startClaim(turn, claim, claim.round + 1);
    } else if (!answer.ok) {
      endClaim(turn, `the arbiter holds epoch ${record.epoch} of ${record.holder}`);
    } else if (!isFresh(turn, claim)) {
      endClaim(turn, "the granted lease has already expired");
    } else if (isForced(claim) && record.epoch !== claim.epoch) {
      releaseLease(turn, record.epoch);
      endClaim(turn, "another node became primary during the promotion");
    } else {
      const { epoch, inSync } = record;
      becomePrimary(turn, { epoch, leaseAt: claim.since, inSync }, claim);
    }
  }
}

/**
 * HA-32: whether the lease was refused because the in-sync set changed after the candidate read it.
 */
function isOvertaken({ ok, record }: LeaseAnswer, claim: Claim): boolean {
  if (ok || claim.record === null || claim.round >= CLAIM_ROUNDS_MAX) return false;
  const { epoch, inSync } = claim.record;
  return record.epoch === epoch && !isSameSet(record.inSync, inSync);
}

/** HA-4: a grant, like a renewal, is valid from the time the request was sent. */
function isFresh(turn: Turn, claim: Claim): boolean {
  const { s, rules, options } = turn;
  const { ttlTicks, driftTicks } = options.ticks;
  return rules.covers({ now: s.now, askedAt: claim.since, floor: s.floor, ttlTicks, driftTicks });
}

const isForced = ({ grounds, force }: Claim) =>
  grounds === "all" || (grounds === "order" && force) || (grounds === "founding" && force);

/** Re-evaluates the promotion attempt after new information or a tick. */
export function advanceClaim(turn: Turn): void {
  const { s, options } = turn;
  const { claim } = s;
  if (claim === null) return;
  if (claim.stage === "asking") {
    const decision = decide(turn, claim);
    if (decision.kind === "fail") endClaim(turn, decision.reason, decision.hint);
    if (decision.kind === "go") fence(turn, claim, decision.grounds);
  } else if (claim.stage === "fencing" && claim.grounds !== null) {
    const decision = isClear(turn, claim, claim.grounds);
    if (decision.kind === "fail") {
      endClaim(turn, decision.reason, decision.hint);
      if (decision.yields) giveWay(turn);
    }
    if (decision.kind === "go") acquire(turn, claim);
  } else if (s.now - claim.since >= options.ticks.requestTicks) {
    endClaim(turn, ARBITER_SILENT.reason, ARBITER_SILENT.hint);
  }
}

/**
 * HA-21: a fence delays the node with the newer log, so back off until that node has had time to
 * act.
 */
function giveWay(turn: Turn): void {
  const { s, options } = turn;
  const nodes = options.peers.length + 1;
  s.claimAfter = s.now + options.ticks.failoverTicks * (1 + s.failedClaims) + 2 * nodes;
}

function fence(turn: Turn, claim: Claim, grounds: Grounds): void {
  const { s, options } = turn;
  // A candidate no longer needs to catch up with the old primary: abandon the rejoin.
  if (s.rejoin !== null && s.rejoin.kind !== "installing") {
    s.rejoin = null;
    s.aligned = false;
  }
  const known = [...claim.answers.values()].map((answer) => answer.epoch);
  // An unreachable node may have reached epochs that no responding node knows.
  const isUnseen = claim.ticket !== null && claim.answers.size < options.peers.length;
  const isVouched = options.arbiter === "peer" && (grounds === "order" || isUnseen);
  const highest = Math.max(s.hard.term, s.seen, claim.record?.epoch ?? 0, ...known);
  const epoch = nextEpoch(turn, highest + (isVouched ? EPOCHS_UNSEEN : 0));
  setEpoch(turn, epoch, options.id);
  setClaim(turn, { stage: "fencing", since: s.now, grounds, epoch });
  sendFences(turn);
}

/**
 * HA-22: epoch increment of a manual promotion without an arbiter, to outrank epochs that
 * unreachable nodes may have used.
 */
const EPOCHS_UNSEEN = 1000;

/**
 * HA-1: without an arbiter, each node uses its own residue class of epochs, so two nodes never
 * choose the same one.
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
  const { claim } = s;
  if (claim?.stage !== "fencing" || claim.grounds === "founding") return;
  // An arbiter grants each epoch once. Without one, another node may have become primary since its
  // position response, so fencing is required.
  if (claim.grounds === "own" && options.arbiter === "lease") return;
  for (const to of options.peers) {
    if (claim.fenced.has(to)) continue;
    const reason = claim.ticket === null ? "standby_promotion" : "ordered";
    send(turn, to, { kind: "fence", epoch: claim.epoch, candidate: options.id, reason });
  }
}

function acquire(turn: Turn, claim: Claim): void {
  const { s, options } = turn;
  const { epoch, record, grounds } = claim;
  if (options.arbiter === "peer") {
    const alone = grounds === "order" || (grounds === "follow" && options.policy === "consistency");
    const inSync = alone ? [] : options.peers;
    becomePrimary(turn, { epoch, leaseAt: s.now, inSync }, claim);
    return;
  }
  if (record !== null && (grounds === "follow" || grounds === "own")) {
    s.basis = basisOf(turn, record);
  }
  const force = isForced(claim);
  const ifEpoch = record?.epoch ?? (0 as Term);
  const ifInSync = turn.rules.asReckoned(record?.inSync ?? []);
  const inSync = [options.id];
  const id = askArbiter(turn, { op: "acquire", epoch, ifEpoch, ifInSync, inSync, force });
  setClaim(turn, { stage: "acquiring", since: s.now, id });
}
