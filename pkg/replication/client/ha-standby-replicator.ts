import type { Position } from "../../base/index.ts";
import { operationOptions } from "../options/call-options.ts";
import { ANY } from "../options/rules.ts";
import type { OperationOptions, ReplicatorDeps } from "./base-replicator.ts";
import {
  ClusterReplicator,
  TRANSFER_OPTIONS,
  type TransferOptions,
  type TransferResult,
} from "./cluster-replicator.ts";

export interface PromoteOptions extends OperationOptions {
  /** Promote a standby that is not in sync. Acknowledged writes that it lacks are lost. */
  readonly force?: boolean | undefined;
  /** Confirms that the nodes that do not respond are stopped. Without an arbiter, a primary must be. */
  readonly othersStopped?: boolean | undefined;
}

export interface PromotionResult extends Position {
  /** True if this node was already the primary before the call. */
  readonly already: boolean;
}

export interface FailoverPauseResult {
  /**
   * The time at which automatic failover resumes, in Unix milliseconds; null if it is not paused.
   */
  readonly until: number | null;
  /** The nodes that could not be reached. Failover on them stays paused or enabled, as it was. */
  readonly failed: readonly { readonly node: string; readonly reason: string }[];
}

const PROMOTE_OPTIONS = operationOptions<PromoteOptions>({ force: ANY, othersStopped: ANY });

/**
 * Mode `ha_standby`: a primary streams its WAL to standbys, and acknowledges a write as its sync
 * mode requires. Promotion and the operations on salvage files (unreplicated writes of a former
 * primary) act on this node; the other operations act on the primary and all its standbys.
 */
export class HaStandbyReplicator extends ClusterReplicator<"ha_standby"> {
  /** @internal `createReplicator` creates the instance. */
  constructor(deps: ReplicatorDeps) {
    super("ha_standby", deps);
  }

  /** Makes this standby the primary after the primary has failed. */
  async promote(given?: PromoteOptions): Promise<PromotionResult> {
    const { force, othersStopped, ...options } = PROMOTE_OPTIONS.check(given, this.logger);
    const args = { force, others_stopped: othersStopped };
    type Response = Position & { already?: boolean };
    const { index, term, already = false }: Response = await this.admin("promote", args, options);
    return { index, term, already };
  }

  /** A planned switchover: the primary waits for a standby to catch up, then they swap roles. */
  transferLeadership(given?: TransferOptions): Promise<TransferResult> {
    const { target, ...options } = TRANSFER_OPTIONS.check(given, this.logger);
    return this.admin("switch over", { target }, options);
  }

  /** Suspends automatic failover for up to 7 days. The pause survives restarts. */
  pauseFailover(durationMs: number, options?: OperationOptions): Promise<FailoverPauseResult> {
    return this.admin("pause failover", { for_ms: durationMs }, options);
  }

  resumeFailover(options?: OperationOptions): Promise<FailoverPauseResult> {
    return this.admin("resume failover", {}, options);
  }
}
