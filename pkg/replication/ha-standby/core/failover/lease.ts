import type { NodeId, Term } from "../../../../base/index.ts";
import { leadershipOf, note, setLead } from "../../../core/turn.ts";
import type { LeaseRecord } from "../../../ports/index.ts";
import { advanceCommit, releaseDeferredAcks } from "../commit.ts";
import type { ArbiterOutcome } from "../effects.ts";
import { requestArbiter, type Turn } from "../turn.ts";
import { hasAuthority, holdsLease } from "./authority.ts";
import { adoptInSyncSet } from "./in-sync.ts";
import { stepDown, stepDownToReclaim } from "./roles.ts";

/**
 * HA-4: renews the primary's lease well before it expires, and times out pending requests to the
 * arbiter.
 */
export function maintainLease(turn: Turn): void {
  const { s, options } = turn;
  if (s.lead === null || options.arbiter !== "lease") return;
  const { requestTicks } = options.ticks;
  const { renewal, renewAt, pending } = s.lead;
  if (pending !== null && s.now - pending.sentAt >= requestTicks) markUpdateUnresolved(turn);
  if (renewal !== null && s.now - renewal.sentAt < requestTicks) return;
  if (renewal === null && s.now < renewAt) return;
  renewLease(turn);
}

/** Sends a renewal. The response to any earlier renewal still in flight is ignored. */
export function renewLease(turn: Turn): void {
  const { s } = turn;
  const id = requestArbiter(turn, { op: "renew", epoch: s.hard.term });
  setLead(turn, { renewal: { id, sentAt: s.now } });
}

/**
 * HA-11: records that the outcome of the pending update of the in-sync set is unknown: the arbiter
 * may have applied the update, or may apply it later.
 */
function markUpdateUnresolved(turn: Turn): void {
  const { pending, unsettled } = leadershipOf(turn);
  if (pending === null) return;
  const isKnown = unsettled.some((set) => isSameSet(set, pending.inSync));
  setLead(turn, {
    pending: null,
    unsettled: isKnown ? unsettled : [...unsettled, pending.inSync],
    unsureSince: turn.s.now,
  });
}

export const isSameSet = (a: readonly NodeId[], b: readonly NodeId[]) =>
  a.length === b.length && a.every((id) => b.includes(id));

/**
 * Handles the arbiter's response to a lease renewal or an in-sync set update.
 * @returns false if this node is not primary or has no such request pending
 */
export function onLeaseResponse(turn: Turn, { id, answer }: ArbiterOutcome): boolean {
  const { s } = turn;
  if (s.lead === null) return false;
  const { renewal, pending } = s.lead;
  if (renewal?.id === id) {
    const { heartbeatTicks, renewTicks } = turn.options.ticks;
    // While the lease can still be saved, a failed renewal is retried at the next tick.
    setLead(turn, { renewal: null, renewAt: s.now + (holdsLease(turn) ? 1 : heartbeatTicks) });
    if (answer === null) return true;
    if (turn.rules.mustStepDown(answer.ok)) onLeaseLost(turn, answer.record);
    else setLead(turn, { leaseAt: renewal.sentAt, renewAt: renewal.sentAt + renewTicks });
  } else if (pending?.id === id) {
    if (answer === null) markUpdateUnresolved(turn);
    else if (!answer.ok) onLeaseLost(turn, answer.record);
    else {
      setLead(turn, { pending: null, unsureSince: null });
      adoptInSyncSet(turn, pending.inSync);
    }
  } else return false;
  if (s.lead !== null && hasAuthority(turn)) {
    advanceCommit(turn);
    releaseDeferredAcks(turn);
  }
  return true;
}

/** HA-23: steps down, because the arbiter no longer lists this node as the lease holder. */
function onLeaseLost(turn: Turn, record: LeaseRecord): void {
  const { s, options } = turn;
  const epoch: Term = s.hard.term;
  s.seen = Math.max(s.seen, record.epoch) as Term;
  if (record.epoch === 0) {
    // HA-49: no other node has the lease, so this one reclaims it without a timeout.
    const reason = "the arbiter has lost its record";
    note(turn, "lease_lost", reason);
    stepDownToReclaim(turn, reason);
    return;
  }
  note(turn, "lease_lost", `the arbiter holds epoch ${record.epoch} of ${record.holder}`);
  stepDown(turn, `the arbiter refused to renew the lease of epoch ${epoch}`);
  if (record.holder === options.id) s.quietSince = Number.NEGATIVE_INFINITY;
}
