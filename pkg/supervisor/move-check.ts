import type { MoveRequest } from "../replication/client/planned-move.ts";
import { isReplicating } from "../replication/health/member-readiness.ts";
import type { Health } from "../replication/health-types.ts";

/**
 * Whether the leader should stop its instance for this command. A command that moves nothing, or that
 * the node will refuse, must not cost a restart.
 */
export function wouldMove({ target, region, leaving }: MoveRequest, health: Health): boolean {
  const { nodeId, peers, primaryRegion } = health;
  const responding = peers.filter(isReplicating);
  if (region !== undefined) {
    const isOther = primaryRegion !== undefined && primaryRegion !== region;
    return isOther && responding.some((peer) => peer.region === region);
  }
  if (leaving !== undefined && leaving !== nodeId) return false;
  return responding.some(({ id, role }) => role !== "learner" && id === (target ?? id));
}
