import type { Health, ReplicatorEvent } from "../replicator.js";

/** Returns the cached health report, updated for a change of the node's role, leader or state. */
export function applyHealthEvent(health: Health, event: ReplicatorEvent): Health {
  if (event.kind === "role") return { ...health, role: event.role, term: event.term };
  if (event.kind === "leader") {
    const { leaderId, term } = event;
    const isLeader = leaderId === health.nodeId;
    return { ...health, leaderId, leaderAddr: null, isLeader, term };
  }
  if (event.kind !== "state") return health;
  const { state, reason } = event;
  const healthy = state === "ready" && !health.catchingUp;
  return { ...health, state, reason, healthy, isLeader: health.isLeader && state !== "failed" };
}
