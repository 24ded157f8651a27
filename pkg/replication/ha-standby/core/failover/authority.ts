import type { NodeId } from "../../../../base/index.ts";
import { note, setLead } from "../../../core/turn.ts";
import type { StandbyProgress } from "../state.ts";
import type { Turn } from "../turn.ts";

const NEVER = Number.NEGATIVE_INFINITY;

/**
 * HA-4, HA-5: whether this primary has write authority, the right to acknowledge writes now. It
 * comes from a lease granted by the arbiter, or from a promise of every promotable standby not to
 * seek promotion. Without an arbiter, the `availability` policy needs neither.
 */
export function hasAuthority(turn: Turn): boolean {
  const { s, options } = turn;
  if (s.lead === null) return false;
  if (options.arbiter === "lease") return isUnexpired(turn, s.lead.leaseAt) || hasAllPromises(turn);
  if (options.policy === "availability") return true;
  return s.lead.inSync.length === 0 || hasAllPromises(turn);
}

/** HA-51: whether a standby can replace a silent primary only on an operator's command. */
export function needsOperator({ options }: Turn): boolean {
  return options.arbiter === "peer" && options.policy === "consistency";
}

/**
 * HA-6, HA-51: whether this primary knows that no other node has acknowledged a write. An operator
 * who promotes a standby has stopped the primary first.
 */
export function mayServeReads(turn: Turn): boolean {
  return turn.s.lead !== null && (needsOperator(turn) || hasAuthority(turn));
}

/** HA-4: the tick at which the lease and the promises obtained since the last stall end. */
export function authorityDeadline(turn: Turn): number {
  const { s, options } = turn;
  const promises = peersOf(turn, possiblyInSync(turn)).map(({ promisedAt }) => promisedAt);
  const requestedAt = Math.max(
    options.arbiter === "lease" ? (s.lead?.leaseAt ?? NEVER) : NEVER,
    promises.length > 0 ? Math.min(...promises) : NEVER,
  );
  const { ttlTicks, driftTicks } = options.ticks;
  return requestedAt >= s.floor ? requestedAt + ttlTicks - driftTicks : NEVER;
}

/** Whether the arbiter's lease is valid. Always true without an external arbiter. */
export function hasArbiter(turn: Turn): boolean {
  const { lead } = turn.s;
  return turn.options.arbiter === "peer" || (lead !== null && isUnexpired(turn, lead.leaseAt));
}

/**
 * Whether this primary holds an unexpired lease from an external arbiter. While it does, the
 * arbiter cannot have granted a newer epoch to another node.
 */
export function holdsLease(turn: Turn): boolean {
  return turn.options.arbiter === "lease" && hasArbiter(turn);
}

/**
 * Whether this primary has no valid lease and so considers the arbiter unreachable. An event loop
 * stall also invalidates the lease, so after a stall the result stays false for one request
 * timeout, which gives the primary time to renew.
 */
export function isArbiterUnreachable(turn: Turn): boolean {
  const { s, options } = turn;
  return !hasArbiter(turn) && s.now - s.floor >= options.ticks.requestTicks;
}

/** HA-4: whether the renewal after an event loop stall can still arrive. Requests wait for it. */
export function isRenewingAfterStall({ s, options }: Turn): boolean {
  return s.floor > 0 && s.now - s.floor < options.ticks.requestTicks;
}

function isUnexpired(turn: Turn, requestedAt: number): boolean {
  const { s, rules, options } = turn;
  const { ttlTicks, driftTicks } = options.ticks;
  return rules.isUnexpired({ now: s.now, requestedAt, floor: s.floor, ttlTicks, driftTicks });
}

/** HA-5: whether every promotable standby has an unexpired promise not to seek promotion. */
function hasAllPromises(turn: Turn): boolean {
  const ids = possiblyInSync(turn);
  const promises = ids.map((id) =>
    isUnexpired(turn, turn.s.lead?.peers.get(id)?.promisedAt ?? NEVER),
  );
  return turn.rules.hasAllPromises(promises);
}

/**
 * HA-11: returns every version of the in-sync set that the arbiter may hold now or later in this
 * epoch: the confirmed set, and those of updates that are in flight or have an unknown outcome.
 */
export function setsInForce(turn: Turn): readonly (readonly NodeId[])[] {
  const { lead } = turn.s;
  if (lead === null) return [];
  const { inSync, pending, unsettled } = lead;
  return turn.rules.setsInForce(
    inSync,
    pending === null ? unsettled : [...unsettled, pending.inSync],
  );
}

/**
 * The standbys that the arbiter may list as in sync, given that each unconfirmed update of the
 * in-sync set may or may not take effect.
 */
export function possiblyInSync(turn: Turn): readonly NodeId[] {
  const sets = setsInForce(turn);
  return sets.length === 1 ? (sets[0] as readonly NodeId[]) : [...new Set(sets.flat())];
}

/**
 * The standbys that the arbiter lists as in sync whether or not the unconfirmed updates of the
 * in-sync set take effect.
 */
export function definitelyInSync(turn: Turn): readonly NodeId[] {
  const { lead } = turn.s;
  if (lead === null) return [];
  const { inSync, pending, unsettled, unsureSince } = lead;
  const unresolved = unsureSince === null ? [] : unsettled;
  return inSync.filter(
    (id) =>
      (pending === null || pending.inSync.includes(id)) &&
      unresolved.every((set) => set.includes(id)),
  );
}

/**
 * HA-10, HA-43: whether the standby can be known to have every write of earlier epochs. The commit
 * index covers them after the epoch's first commit. An overdue sync holds that commit back, so a
 * standby that has synced the epoch's opening entries qualifies too.
 */
export function coversEarlierEpochs({ s }: Turn, id: NodeId): boolean {
  if (s.lead === null) return false;
  const { readyIndex, peers } = s.lead;
  if (s.hard.commit >= readyIndex) return true;
  return s.isSyncOverdue && (peers.get(id)?.progress.match ?? 0) >= readyIndex;
}

export function peersOf(turn: Turn, ids: readonly NodeId[]): StandbyProgress[] {
  return ids.map((id) => turn.s.lead?.peers.get(id)).filter((peer) => peer !== undefined);
}

/**
 * Logs when this primary loses or regains the right to acknowledge writes. Returns whether it has
 * that right now.
 */
export function noteAuthority(turn: Turn): boolean {
  const { s } = turn;
  if (s.lead === null) return false;
  const has = hasAuthority(turn);
  if (has === s.lead.hadAuthority) return has;
  setLead(turn, { hadAuthority: has });
  if (has) note(turn, "authority_back", "the lease or the standbys' promises are valid again");
  else note(turn, "authority_lost", "the lease and the standbys' promises have expired");
  return has;
}
