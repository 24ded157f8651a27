import { problem } from "../catalogue.ts";
import { verdictOf } from "../health/verdict.ts";
import type { Health } from "../health-types.ts";
import type { ReplicatorEvent } from "../replicator.ts";

/** Returns the cached health report, updated for a change of the node's role, leader or state. */
export function applyHealthEvent(health: Health, event: ReplicatorEvent): Health {
  if (event.kind === "role") return { ...health, role: event.role, term: event.term };
  if (event.kind === "leader") {
    const { leaderId, term } = event;
    const isLeader = leaderId === health.nodeId;
    return { ...health, leaderId, leaderAddr: null, isLeader, term };
  }
  if (event.kind !== "state") return health;
  // A running node answers each request for its health, so only these two states are ever cached.
  if (event.state === "failed") return failedHealth(health, event.reason ?? "the node has failed");
  if (event.state !== "stopping" || health.state === "stopping") return health;
  const stopping = problem("stopping", "the node is stopping");
  return { ...health, ...verdictOf("stopping", [stopping]) };
}

/** The node's other problems are dropped, because nothing examines them any more. */
export function failedHealth(health: Health, cause: string): Health {
  if (health.state === "failed") return health;
  return { ...health, isLeader: false, ...verdictOf("failed", [problem("node_failed", cause)]) };
}
