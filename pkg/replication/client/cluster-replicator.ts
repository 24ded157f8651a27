import type { Position } from "../../base/index.js";
import type { FailoverEvent } from "../failover-log.js";
import { operationOptions } from "../options/call-options.js";
import { ANY } from "../options/rules.js";
import type { Mode } from "../replicator.js";
import type { KeepReplicaResult, RoundReport } from "../verification/report.js";
import { BaseReplicator, type OperationOptions } from "./base-replicator.js";

export interface TransferOptions extends OperationOptions {
  /** The id of the next leader. Default: the most up-to-date node. */
  readonly target?: string | undefined;
}

export const TRANSFER_OPTIONS = operationOptions<TransferOptions>({
  target: { ...ANY, aliases: ["to", "nodeId"] },
});

export interface TransferResult extends Position {
  /** The node that was asked to take over. */
  readonly successor?: string;
}

export interface VerificationResult {
  /**
   * The result of the last verification round. `unknown`: no difference was found, but a replica
   * did not respond.
   */
  readonly result: RoundReport["result"];
  /**
   * The verification rounds, oldest first. A round that finds a difference starts a repair, which
   * the next round checks.
   */
  readonly rounds: readonly RoundReport[];
}

interface VerifyResponse extends VerificationResult {
  /**
   * The result of the verification that the next leader ran. Set if the first leader found that its
   * own data differed from the other replicas, and stepped down.
   */
  readonly then?: VerifyResponse | null;
}

/** The operations of every mode with several nodes. Any node accepts them. */
export abstract class ClusterReplicator<M extends Mode> extends BaseReplicator<M> {
  /** Hands leadership to another node without losing a write. */
  abstract transferLeadership(options?: TransferOptions): Promise<TransferResult>;

  /** Compares the full content of all replicas, and repairs those that differ from the majority. */
  async verify(options?: OperationOptions): Promise<VerificationResult> {
    let response: VerifyResponse = await this.admin("verify", {}, options);
    const rounds = [...response.rounds];
    while (response.then) {
      response = response.then;
      rounds.push(...response.rounds);
    }
    return { result: response.result, rounds };
  }

  /**
   * Replaces the state of a follower or standby with a snapshot of a verified replica.
   * @returns the log index of the snapshot
   */
  reseed(nodeId: string, options?: OperationOptions): Promise<{ readonly index: number }> {
    return this.admin("reseed", { node_id: nodeId }, options);
  }

  /**
   * Resolves a divergence: replaces every replica that differs from `nodeId`, even a majority. A
   * leader that differs transfers leadership first.
   */
  keepReplica(nodeId: string, options?: OperationOptions): Promise<KeepReplicaResult> {
    return this.admin("keep replica", { node_id: nodeId }, options);
  }

  /** Role changes that this node has recorded. */
  failovers(options?: OperationOptions): Promise<readonly FailoverEvent[]> {
    return this.admin("failovers", {}, options);
  }
}
