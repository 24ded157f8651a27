import type { NodeId } from "../../base/index.ts";
import type { FileSystem, Metrics, Random, RuntimeDeps } from "../../runtime/index.ts";
import type { Rehearsal } from "../health/rehearsals.ts";
import type { LogStore, StateMachine, Transport } from "../ports/index.ts";
import type { SalvageRules } from "../salvage/salvage-rules.ts";
import type { SetAside } from "../set-aside/index.ts";
import type { FormatLevelCache } from "../upgrade/index.ts";
import type { EvidenceDeps } from "../verification/evidence.ts";
import type { AbortView } from "../verification/replica.ts";
import type { SettingValues } from "./shared-settings.ts";

export const VERIFY_INTERVAL_MS = 30_000;

/** The operator settings of every mode that has peers. */
export interface PeerSettings {
  readonly heartbeatMs: number;
  /** How long a write with an unknown outcome is retried. */
  readonly retryMs: number;
  /** Interval between verification rounds. Defaults to `VERIFY_INTERVAL_MS`. */
  readonly verifyIntervalMs?: number | undefined;
  readonly verifySampleRatio?: number | undefined;
}

/** What every mode that has peers is opened with. */
export interface PeerDeps<Settings extends PeerSettings = PeerSettings> extends RuntimeDeps {
  /** The name under which this node authenticates to its peers. */
  readonly nodeId: NodeId;
  /** Identifies the data directory. A wipe changes it, so that peers can detect the data loss. */
  readonly diskId: string;
  readonly settings: Settings;
  readonly sharedSettings?: SettingValues | undefined;
  /** See `ReplicationLimits`. */
  readonly stalenessMsMax?: number | undefined;
  /** The replication directory. */
  readonly directory: string;
  readonly log: LogStore;
  readonly stateMachine: StateMachine;
  readonly setAside: SetAside;
  readonly salvageRules?: SalvageRules | undefined;
  readonly evidence?: EvidenceDeps | undefined;
  /** Undefined if no command of the state machine can be aborted. */
  readonly aborting?: AbortView | undefined;
  /** Undefined if the state machine has no format levels. */
  readonly level?: FormatLevelCache | undefined;
  readonly transport: Transport;
  /** What to rehearse besides the connections to the members. */
  readonly rehearsals?: readonly Rehearsal[] | undefined;
  readonly fileSystem: FileSystem;
  readonly random: Random;
  readonly metrics?: Metrics | undefined;
}

/** The timeouts and intervals that each mode derives from its settings. */
export interface PeerTiming {
  /** Interval of the timer that drives the core. */
  readonly tickMs: number;
  /** An event loop stall longer than this revokes the leader's lease. */
  readonly stallMs: number;
  /** Timeout of one call to a peer. */
  readonly callTimeoutMs: number;
  /** How long a request waits for a leader before it is refused. */
  readonly leaderWaitMs: number;
  /** Timeout of a request that is forwarded to another node, including its retries. */
  readonly retryMs: number;
  /** How long a leader that is shutting down waits for its successor. */
  readonly handOverMs: number;
}
