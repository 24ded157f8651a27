import type { NodeId } from "../../../base/index.ts";
import { ReplicationError } from "../../errors.ts";
import type { Member, Membership } from "../core/membership.ts";

export interface NoLeaderDeps {
  readonly membership: Membership;
  readonly self: NodeId;
  readonly retryAfterMs: number;
  /** What a node without a membership waits for. */
  readonly waitingFor?: string | undefined;
  /** Why this node may never get a leader, with the remedy. */
  readonly obstacle?: string | undefined;
  isConnected(id: NodeId): boolean;
}

/**
 * Builds the error for a request that timed out waiting for a leader: `NO_QUORUM` if this node
 * cannot reach a majority of the voters, otherwise `NO_LEADER`.
 */
export function noLeader(deps: NoLeaderDeps): ReplicationError {
  const { membership, self, retryAfterMs, obstacle, isConnected } = deps;
  if (deps.waitingFor !== undefined) {
    const details = { retryAfterMs, hint: deps.waitingFor };
    return new ReplicationError("NO_LEADER", "this node is not in a cluster yet", details);
  }
  const { voters, outgoing } = membership;
  const reached = (list: readonly Member[]) =>
    list.filter(({ id }) => id === self || isConnected(id)).length;
  const isQuorum = (list: readonly Member[]) =>
    list.length === 0 || 2 * reached(list) > list.length;
  if (isQuorum(voters) && isQuorum(outgoing)) {
    const details = { retryAfterMs, ...(obstacle && { hint: obstacle }) };
    return new ReplicationError("NO_LEADER", "no leader was elected in time", details);
  }
  const list = isQuorum(voters) ? outgoing : voters;
  const message = `no majority: this node reaches ${reached(list)} of ${list.length} voters, itself included`;
  const hint =
    obstacle ??
    "start the other voters; if they have moved, list their addresses in cluster.raft.peers";
  return new ReplicationError("NO_QUORUM", message, { retryAfterMs, hint });
}
