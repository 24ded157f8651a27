import type { LogIndex, NodeId, Term } from "../base/index.ts";
import type { Mode } from "./mode-names.ts";
import type { HealthProblem } from "./problem.ts";

export interface PeerHealth {
  readonly id: string;
  readonly address: string;
  readonly role: string;
  readonly healthy: boolean;
  /** Replication lag in entries; null if unknown on this node. */
  readonly lag: number | null;
  /** Age of the oldest commit that the peer lacks; null or absent if unknown. */
  readonly lagMs?: number | null;
  /** Estimated replication lag in bytes; null or absent if unknown. */
  readonly lagBytes?: number | null;
  readonly state: string;
  /** Present with a primary region; null until the member has announced its region. */
  readonly region?: string | null | undefined;
  /** Set if the peer responds, but the handshake fails: the cause, such as another secret. */
  readonly refusal?: string | undefined;
  /** Set on the leader if the peer replicates, but could not serve after a failover: the cause. */
  readonly unready?: string | undefined;
  /** Time since the last contact; null if unknown on this node. */
  readonly lastContactMs: number | null;
}

/** The replication status of a remote region. */
export interface RegionHealth {
  readonly region: string;
  /**
   * The state of the stream to the remote region:
   * - `streaming`: changes are being sent.
   * - `waiting`: the region first needs changes from a third region.
   * - `asking`: the region is not responding.
   * - `refused`: the region rejects the stream; `reason` gives the cause.
   * - `needs_copy`: one region lacks changes that are no longer retained, and merges the data.
   * - `given_up`: an operator declared the region lost.
   * - `unknown`: this node is not the leader.
   */
  readonly state:
    | "streaming"
    | "waiting"
    | "asking"
    | "refused"
    | "needs_copy"
    | "given_up"
    | "unknown";
  readonly reason: string | null;
  /** The remote region's current or last tried address; null unless this node is the leader. */
  readonly address: string | null;
  /** Number of local changes that the remote region has not acknowledged. */
  readonly lagEntries: number;
  /**
   * Estimated size of the unacknowledged changes, from the mean size sent; null before any was
   * sent.
   */
  readonly lagBytes: number | null;
  /** Age of the oldest unacknowledged change. */
  readonly lagMs: number;
  /**
   * How far the remote region's clock was ahead of the local one in the changes last received, in
   * milliseconds; 0 if it was within the allowed skew.
   */
  readonly clockAheadMs: number;
  /**
   * Set while the two regions exchange no changes because one of them runs on old, empty or foreign
   * data, or has to merge. `behind` ends by itself; `forked` and `foreign` need `rejoinRegion`.
   */
  readonly history?: "behind" | "forked" | "foreign";
  /** The number of entities that differ between the two regions; absent if none is known to. */
  readonly differences?: number;
}

/** The state of continuous backup on one node. */
export interface BackupHealth {
  readonly url: string;
  /** `passive`: the leader writes the backup. `starting`: the first upload has not finished. */
  readonly state: "passive" | "starting" | "archiving" | "failing";
  readonly error: string | null;
  readonly timeline: string | null;
  /** The last log index in the backup. */
  readonly archivedIndex: number | null;
  /** Time since the backup was last known to hold every committed write; null if passive. */
  readonly ageMs: number | null;
  /** The wall clock at the newest snapshot. */
  readonly snapshotAtMs: number | null;
  /** Risks that do not prevent a restore of the latest state. */
  readonly warnings?: readonly string[] | undefined;
  /** The `warnings` about writes that only a superseded history has; absent if there is none. */
  readonly leftBehind?: readonly string[] | undefined;
  /**
   * `claiming` and `releasing`: a handover is in progress. `replaced`: another instance has taken
   * the backup over. `refused`: it belongs to another history. Undefined if passive.
   */
  readonly ownership?: "owner" | "claiming" | "releasing" | "replaced" | "refused" | undefined;
  /** If the backup belongs to another history: the id for `nornicctl backup replace --with`. */
  readonly replaceWith?: string | undefined;
}

/** A peer whose log and this node's cannot both be kept. The two exchange no data. */
export interface HistoryConflict {
  readonly peer: string;
  /** `forked`: the logs differ after `commonIndex`. `foreign`: they belong to two databases. */
  readonly relation: "forked" | "foreign";
  readonly commonIndex: number;
  /** The last index of this node's log, and of the peer's. */
  readonly ownIndex: number;
  readonly peerIndex: number;
  readonly peerLeads: boolean;
  /** The side that a recovery on the other side has declared lost, if any. */
  readonly superseded?: "own" | "peer" | "both";
}

/** The identity of a node's committed data. */
export interface HistoryHealth {
  /** The random id of the database; null until an entry is committed under one. */
  readonly id: string | null;
  /** The random id that the writer of the last committed entry drew. */
  readonly timeline: string | null;
  readonly conflicts: readonly HistoryConflict[];
  /** The protections that take effect with `nornicctl upgrade finish`. */
  readonly inactive: readonly string[];
}

/** The node status shared by the HTTP API, the command line and metrics. */
export interface Health {
  readonly mode: Mode;
  readonly nodeId: NodeId;
  readonly clusterId: string;
  /** The advertised peer address; null if the node has none. */
  readonly address: string | null;
  readonly role: string;
  readonly isLeader: boolean;
  /**
   * Set on a Raft leader: for how many more milliseconds no other node starts its leader tasks. It
   * is 0 while the previous leader's tasks may still run, or if no quorum has renewed the lease.
   */
  readonly taskLeaseMs?: number;
  readonly leaderId: NodeId | null;
  readonly leaderAddr: string | null;
  /**
   * The node's lifecycle state. `read_only`: writes are refused. `unavailable`: no leader is known,
   * the state machine is stalled, has diverged or waits for a snapshot, or the history conflicts
   * with a peer's. In both cases `reason` gives the cause.
   */
  readonly state: "starting" | "ready" | "read_only" | "unavailable" | "stopping" | "failed";
  readonly reason: string | null;
  /** True unless a problem is critical: the node is ready, knows a leader, and has caught up. */
  readonly healthy: boolean;
  /**
   * Everything that this node finds wrong, causes first. `state`, `reason` and `healthy` derive from
   * it. While there is a leader, only that node examines the other members, the regions and the
   * backup.
   */
  readonly problems: readonly HealthProblem[];
  /**
   * Why clients should not be routed here yet: the node has not applied what the leader had
   * committed at first contact, is stalled, or is installing a snapshot. Null or absent otherwise.
   */
  readonly catchingUp?: string | null | undefined;
  readonly term: Term;
  readonly lastIndex: LogIndex;
  readonly durableIndex: LogIndex;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly firstIndex: LogIndex;
  readonly logBytes: number;
  readonly pendingProposals: number;
  /** Entries that the leader is known to have committed and this node has not applied. */
  readonly lagEntries: number;
  /** Age of the oldest commit not applied here, or the time without a leader if that is longer. */
  readonly lagMs: number;
  readonly region: string | null;
  /**
   * The region of the voters; null while that is unknown, or they are in several regions. Present
   * only with `cluster.primary_region`.
   */
  readonly primaryRegion?: string | null | undefined;
  /** The remote regions. Only this region's leader knows their states. */
  readonly regions?: readonly RegionHealth[] | undefined;
  /**
   * `ha_standby` mode only: the node's replication stage, such as `streaming`, or `full_sync` while
   * it installs a snapshot.
   */
  readonly stage?: string | undefined;
  /**
   * True on a standby that has every write that the primary acknowledged, so it can be promoted.
   */
  readonly inSync?: boolean | undefined;
  /**
   * True in a primary/standby pair that has no external arbiter and whose failover policy favors
   * availability: both nodes may accept writes during a partition.
   */
  readonly splitBrainPossible?: boolean | undefined;
  /**
   * `ha_standby` mode only: wall clock time until which automatic failover is paused; null if it is
   * not paused.
   */
  readonly failoverPausedUntilMs?: number | null | undefined;
  /**
   * For a state machine whose time the leader assigns: how far the log's time, or the clock of a
   * node that forwards writes here, is ahead of this node's clock. 0 below one second.
   */
  readonly clockSkewMs?: number | undefined;
  /** What the settings and the membership allow while all nodes are healthy. The texts may change. */
  readonly faultTolerance?:
    | {
        /** The failures after which writes continue without an operator. */
        readonly survives: string;
        /** What is left of that; absent unless this node knows of a failure that reduces it. */
        readonly now?: string | undefined;
        /** Names the missing setting if the deployment can never elect a leader or fail over. */
        readonly remedy?: string | undefined;
      }
    | undefined;
  /** Absent unless continuous backup is configured. */
  readonly backup?: BackupHealth | undefined;
  /** Present while replicas differ and verification cannot tell which is right; see `keepReplica`. */
  readonly divergence?: Divergence | undefined;
  readonly setAside?: SetAsideHealth | undefined;
  readonly history?: HistoryHealth | undefined;
  readonly peers: readonly PeerHealth[];
}

/** The data that repairs, rejoins and restores have replaced: `nornicctl set-aside list`. */
export interface SetAsideHealth {
  readonly items: number;
  readonly bytes: number;
  /** Why a needed repair cannot start; null if none waits. */
  readonly blocked: string | null;
  /** True if the next start sets this node's data aside, as `nornicctl rejoin` requested. */
  readonly rejoinRequested: boolean;
}

export interface Divergence {
  /** The log index at which this node first learned of the difference. */
  readonly index: number;
  /** The replicas that differ from the majority; all of them if there is no majority. */
  readonly nodes: readonly string[];
}
