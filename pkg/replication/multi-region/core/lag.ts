import type { RegionId } from "../../../base/index.ts";
import { EMPTY_VECTOR, type RegionState } from "./state.ts";
import { seqOf } from "./vectors.ts";

export interface RegionLag {
  /** Number of local changes that the other region has not acknowledged. */
  readonly entries: number;
  /** Age of the oldest unacknowledged change, in timer ticks. */
  readonly ticks: number;
  /** Why streaming to the region is refused, such as differing settings; null if it is not. */
  readonly reason: string | null;
  /**
   * The state of the replication stream to the other region:
   * - `asking`: that region has not reported its version vector yet, or does not respond.
   * - `waiting`: that region lacks changes on which the next ones causally depend.
   * - `needs_copy`: the changes that it lacks are no longer retained, so it needs a snapshot.
   * - `given_up`: replication to it has been stopped.
   */
  readonly state: "asking" | "streaming" | "waiting" | "refused" | "needs_copy" | "given_up";
}

/**
 * MR-39: returns the replication lag of each other region. Only the local Raft leader streams
 * changes, so a follower computes the lag from the version vectors in its applied state.
 */
export function lagOf(state: RegionState, self: RegionId): ReadonlyMap<RegionId, RegionLag> {
  const { view, senders, marks, now } = state;
  const own = seqOf(view.have, self);
  const lags = [...view.known].map(([region, known]) => {
    const sender = senders.get(region);
    const position = sender?.position ?? sender?.lastPosition ?? EMPTY_VECTOR;
    const contained = Math.max(seqOf(known, self), seqOf(position, self));
    const oldest = marks.find(({ seq }) => seq > contained);
    const entries = own - contained;
    const ticks = entries === 0 || oldest === undefined ? 0 : now - oldest.at;
    const reason = sender?.refused ?? null;
    return [region, { entries, ticks, reason, state: stateOf(state, region) }] as const;
  });
  return new Map(lags);
}

function stateOf({ view, senders }: RegionState, region: RegionId): RegionLag["state"] {
  const sender = senders.get(region);
  if (view.lost.has(region)) return "given_up";
  if (sender === undefined) return "asking";
  if (sender.needsCopy) return "needs_copy";
  if (sender.refused !== null) return "refused";
  if (sender.position === null) return "asking";
  return sender.held === null ? "streaming" : "waiting";
}
