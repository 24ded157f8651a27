/** The parts of the HTTP API's responses that the console reads. */

export type Json = null | boolean | number | string | readonly Json[] | JsonMap;
export interface JsonMap {
  readonly [key: string]: Json;
}

export interface Problem {
  readonly code: string;
  readonly title: string;
  readonly detail: string;
  readonly outcome: "not_applied" | "unknown" | "applied" | "partial";
  readonly field?: string;
  readonly hint?: string;
  readonly position?: { readonly offset: number };
}

export interface Identity {
  readonly name: string;
  readonly role: string;
  readonly authenticated: boolean;
  /** The listener serves no queries. */
  readonly admin_listener?: boolean;
}

interface HealthProblem {
  readonly code: string;
  readonly severity: "critical" | "error" | "degraded" | "unknown" | "warning";
  readonly cause: string;
  readonly remedy: { readonly text: string };
  readonly reported_by?: string;
}

export interface OwnHealth {
  readonly mode: "standalone" | "ha_standby" | "raft" | "multi_region";
  readonly node_id: string;
  readonly role: string;
  readonly healthy: boolean;
  readonly region: string | null;
  /** Present with `cluster.primary_region`; null while the voters are not in one region. */
  readonly primary_region?: string | null;
  readonly set_aside?: { readonly items: number };
}

export interface Member {
  readonly id: string;
  readonly role: string;
  readonly state: string;
  readonly healthy: boolean;
  readonly match_index: number | null;
  readonly lag: number | null;
  readonly lag_ms: number | null;
  readonly http: string | null;
  readonly region?: string | null;
  readonly application?: MemberApplication;
  readonly files?: MemberFiles;
}

export interface MemberFiles {
  readonly state: string;
  readonly count: number;
  readonly bytes: number;
  /** Null while the leader is out of reach. */
  readonly pending: number | null;
  readonly lagMs: number | null;
  readonly setAside: readonly string[];
}

export interface MemberApplication {
  readonly state: string;
  readonly cause: string | null;
  /** It is busy in the database, or waits for the cluster. */
  readonly waiting: boolean;
  readonly problem: string | null;
}

export interface RemoteRegion {
  readonly region: string;
  readonly state: string;
  readonly reason: string | null;
  readonly address: string | null;
  readonly lag_entries: number;
  readonly lag_ms: number;
}

export interface ClusterStatus {
  readonly cluster_id: string;
  readonly leader: { readonly id: string } | null;
  readonly members: readonly Member[];
  /** The leader, or this node if the leader is out of reach. */
  readonly as_seen_by: string;
  readonly commit_index: number;
  readonly term: number;
  readonly regions?: readonly RemoteRegion[];
  /** Present if a member runs under `run`. */
  readonly application?: {
    readonly serving: boolean | null;
    readonly summary: string;
    readonly instances: "one" | "all" | null;
  };
  readonly problems: readonly HealthProblem[];
}

export interface HistoryEvent {
  readonly at: number;
  readonly event: string;
  readonly epoch: number;
  readonly cause: string;
}

export interface LatencyMinute {
  readonly at: number;
  readonly writes: number;
  readonly writeMs: number;
  readonly syncs: number;
  readonly syncMs: number;
}

export interface Backup {
  readonly url: string;
  readonly state: "passive" | "starting" | "archiving" | "failing";
  readonly error: string | null;
  readonly archivedIndex: number | null;
  readonly ageMs: number | null;
  readonly snapshotAtMs: number | null;
  readonly warnings?: readonly string[];
}

export type Comparison = "equal" | "different" | "unknown";

export interface VerificationRound {
  readonly at: number;
  readonly result: Comparison;
  readonly depth: "sample" | "full";
  readonly index: number;
  readonly nodes: readonly { id: string; status: Comparison; reason: string | null }[];
}

/** One member's entry in `/admin/accounts`. A member that does not respond has none of these fields. */
export interface Diagnostics {
  /** The member's wall clock; absent on a standalone node. */
  readonly at?: number;
  readonly health?: {
    readonly term: number;
    readonly state: string;
    readonly reason: string | null;
    readonly backup?: Backup;
  };
  readonly failovers?: readonly HistoryEvent[];
  readonly pace?: readonly LatencyMinute[];
  readonly verification?: VerificationRound;
}

export type ClusterDiagnostics = Readonly<Record<string, Diagnostics>>;

export interface PlanStep {
  readonly operator: string;
  readonly details: string;
  readonly estimatedRows?: number;
  readonly rows?: number;
  readonly dbHits?: number;
  readonly children: readonly PlanStep[];
}

export interface Summary {
  readonly counters: Readonly<Record<string, number>>;
  readonly notices: readonly { readonly description: string }[];
  readonly plan?: PlanStep;
}

export interface Transaction {
  readonly id: string;
  readonly protocol: string;
  readonly user: string;
  readonly address: string | null;
  readonly state: string;
  readonly waiting: boolean;
  readonly blocked_by: readonly string[];
  readonly statement: string;
  readonly transaction_started_at: string | null;
  readonly state_changed_at: string;
  readonly attributes: Readonly<Record<string, string>>;
}

export interface Transactions {
  readonly transactions: readonly Transaction[];
  /** The members that did not respond. */
  readonly unavailable: readonly { readonly node: string }[];
  readonly now: string;
}
