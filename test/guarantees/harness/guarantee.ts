import type { Mode } from "../../../pkg/api/index.ts";
import type { Capability } from "../../../pkg/wiring/kinds/state-kind.ts";
import type { Environment } from "../../harness/embedded-cluster.ts";
import type { Cluster } from "./cluster.ts";

/** A mode, or `multi_region` with a primary region, which has every guarantee of `raft`. */
export type Layout = Mode | "primary_region";

export const RAFT_MODES: readonly Mode[] = ["raft", "multi_region"];
export const REPLICATED_MODES: readonly Mode[] = ["ha_standby", ...RAFT_MODES];

/** How a cluster is configured. Guarantees with the same object share a cluster. */
export interface Setup {
  readonly settings?: Environment;
  readonly hasBackup?: boolean;
  /** Omits the second region of `multi_region`, which would undo a rollback of the first. */
  readonly hasOneRegion?: boolean;
  /** Connects the nodes through `cluster.links`, which can delay their messages. */
  readonly hasLinks?: boolean;
  /** The only case of this setup starts the nodes itself. */
  readonly isUnstarted?: boolean;
  /** Puts all nodes on one volume of this size. */
  readonly volumeMib?: number;
}

/** The threads that a node has by default. */
export const THREADED: Setup = { settings: { NORNICDB_CLUSTER_THREADS: "worker" } };

/** Nodes on a single thread restart quickly, and can be partitioned. */
export const SINGLE_THREAD: Setup = {
  settings: {
    NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: "0",
    // A stronger default would hide a read that misses the node's own writes.
    NORNICDB_CLUSTER_READ_CONSISTENCY: "ONE",
  },
};

export interface Guarantee {
  readonly title: string;
  readonly setup: Setup;
  /** The modes in which it has a meaning. Default: all. */
  readonly modes?: readonly Mode[];
  /**
   * Receives a healthy cluster that may hold the data of earlier cases. It may leave nodes stopped
   * or partitioned: afterwards they must recover, and all replicas must equal `cluster.model`.
   */
  run(cluster: Cluster): Promise<void>;
  /** For a kind that declares the capability unsupported, `refused` runs in place of `run`. */
  readonly needs?: {
    readonly capability: Capability;
    refused(cluster: Cluster, reason: string): Promise<void>;
  };
}
