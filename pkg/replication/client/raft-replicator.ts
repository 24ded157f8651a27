import type { Position } from "../../base/index.ts";
import type { Health } from "../health-types.ts";
import type { OperationOptions, ReplicatorDeps } from "./base-replicator.ts";
import {
  ClusterReplicator,
  TRANSFER_OPTIONS,
  type TransferOptions,
  type TransferResult,
} from "./cluster-replicator.ts";

export interface RaftMember {
  readonly id: string;
  /** The `host:port` at which the member accepts peer connections. */
  readonly address: string;
  readonly role: "leader" | "follower" | "learner";
  /** Present in a cluster with a primary region. */
  readonly region?: string | undefined;
  /** True if the leader is in contact with this member. */
  readonly healthy: boolean;
  /**
   * Entries of the leader's log that this member lacks; null until the member has responded to the
   * current leader.
   */
  readonly lagEntries: number | null;
}

/**
 * The operations of a Raft group: a `raft` cluster, or one region. A membership change resolves
 * with the position of its committed log entry, and is refused if it would lose the quorum.
 */
export abstract class RaftGroupReplicator<
  M extends "raft" | "multi_region",
> extends ClusterReplicator<M> {
  /**
   * The members as the leader sees them, ordered by id.
   * @throws ReplicationError `NO_LEADER`
   */
  async members(options?: OperationOptions): Promise<readonly RaftMember[]> {
    const leader: Health = await this.admin("describe", { wait: true }, options);
    const members = leader.peers.map(
      ({ id, address, role, healthy, lag, region }): RaftMember => ({
        id,
        address,
        role: role === "learner" ? "learner" : "follower",
        healthy,
        lagEntries: lag,
        ...(region && { region }),
      }),
    );
    const address = leader.address ?? "";
    const region = leader.primaryRegion === undefined ? null : leader.region;
    const self = { id: leader.nodeId, address, ...(region && { region }) };
    members.push({ ...self, role: "leader", healthy: true, lagEntries: 0 });
    return members.sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  /** Adds a node as a learner; the leader makes it a voter once it has caught up. */
  addVoter(nodeId: string, address: string, options?: OperationOptions): Promise<Position> {
    return this.admin("add member", { node_id: nodeId, address }, options);
  }

  /** Adds a node that replicates the log and serves reads, but does not vote. */
  addLearner(nodeId: string, address: string, options?: OperationOptions): Promise<Position> {
    return this.admin("add member", { node_id: nodeId, address, learner: true }, options);
  }

  /**
   * Makes a learner a voter once it has caught up.
   * @throws ReplicationError `CONFLICT` if it has `cluster.raft.learner` set, or is outside the
   * primary region
   */
  promoteLearner(nodeId: string, options?: OperationOptions): Promise<Position> {
    return this.admin("promote member", { node_id: nodeId }, options);
  }

  /** Makes a voter a learner. */
  demoteVoter(nodeId: string, options?: OperationOptions): Promise<Position> {
    return this.admin("demote member", { node_id: nodeId }, options);
  }

  removeMember(nodeId: string, options?: OperationOptions): Promise<Position> {
    return this.admin("remove member", { node_id: nodeId }, options);
  }

  transferLeadership(given?: TransferOptions): Promise<TransferResult> {
    const { target, ...options } = TRANSFER_OPTIONS.check(given, this.logger);
    return this.admin("transfer leadership", { target }, options);
  }

  /**
   * Transfers leadership to another voter, preferring one with free disk space and then the most
   * up-to-date one. Refused if no other voter is responding.
   */
  stepDown(options?: OperationOptions): Promise<TransferResult> {
    return this.admin("step down", {}, options);
  }
}

/** Mode `raft`: a write is acknowledged once a majority of the voters has it on disk. */
export class RaftReplicator extends RaftGroupReplicator<"raft"> {
  /** @internal `createReplicator` creates the instance. */
  constructor(deps: ReplicatorDeps) {
    super("raft", deps);
  }
}
