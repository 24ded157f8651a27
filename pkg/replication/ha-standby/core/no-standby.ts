import { holdsLease, peersOf, possiblyInSync } from "./failover/authority.ts";
import { stopsInSync } from "./failover/standby-contact.ts";
import type { Turn } from "./turn.ts";

/**
 * HA-8: returns the error for new writes if there are too few standbys to meet the sync mode's
 * durability guarantee; otherwise undefined.
 */
export function noStandbyRefusal(
  turn: Turn,
): { readonly code: "NO_STANDBY"; readonly reason: string } | undefined {
  const { s, options } = turn;
  const { syncMode, ticks } = options;
  if (s.lead === null || syncMode === "async") return undefined;
  const ids = possiblyInSync(turn);
  const peers = peersOf(turn, ids);
  // HA-50: a write needs every standby of the set in `sync`, and one of them in `semi_sync`.
  const stopped = ids.filter((id) => stopsInSync(turn, id)).length;
  if (stopped > 0 && (syncMode === "sync" || stopped === ids.length))
    return { code: "NO_STANDBY", reason: "a standby that must have every write was stopped" };
  // HA-7: in `semi_sync`, writes wait for a silent standby until it is dropped.
  const silenceTicks = syncMode === "semi_sync" ? ticks.lostTicks : ticks.contactTicks;
  const inContact = peers.filter(({ lastContactAt }) => s.now - lastContactAt < silenceTicks);
  if (syncMode === "semi_sync") {
    if (peers.length === 0 || inContact.length > 0) return undefined;
    // HA-7: the arbiter is recording the empty set, after which the write commits without a standby.
    if (s.lead.pending?.inSync.length === 0 && holdsLease(turn)) return undefined;
    return { code: "NO_STANDBY", reason: "no standby in sync is in contact" };
  }
  if (peers.length > 0) {
    if (inContact.some(({ overdueSince }) => overdueSince === null)) return undefined;
    if (inContact.length > 0)
      return { code: "NO_STANDBY", reason: "the standby's disk has not finished a sync in time" };
    return { code: "NO_STANDBY", reason: "no standby in sync is in contact" };
  }
  const { fallbackTicks } = ticks;
  if (fallbackTicks !== null && s.now - s.lead.aloneSince >= fallbackTicks) return undefined;
  return { code: "NO_STANDBY", reason: "no standby is in sync" };
}
