import type { ReplicationLimits } from "../replication/limits.ts";
import type { Logger, Metrics, Network } from "../runtime/index.ts";

export interface CreateReplicatorOptions {
  /** Without one, errors and the warnings that need your action become process warnings. */
  readonly logger?: Logger | undefined;
  /** Receives the metrics of replication. Updates from its thread arrive in batches. */
  readonly metrics?: Metrics | undefined;
  readonly limits?: Partial<ReplicationLimits> | undefined;
  /**
   * A custom network to use instead of TCP between cluster members. Replication then runs in the
   * calling thread.
   */
  readonly network?: Network | undefined;
}
