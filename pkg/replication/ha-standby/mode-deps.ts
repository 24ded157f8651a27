import type { NodeId } from "../../base/index.js";
import type { Clock, Logger, Metrics, Timers } from "../../runtime/index.js";
import type { FailoverLog } from "../failover-log.js";
import type { Arbiter, LogStore, Transport, VersionGuards } from "../ports/index.js";
import type { FormatLevelCache } from "../upgrade/index.js";
import type { Verification, VerificationHost } from "../verification/index.js";
import type { HaEffect } from "./core/effects.js";
import type { SyncMode } from "./core/options.js";
import type { HaCore } from "./core/step.js";
import type { FailoverPause } from "./failover-pause.js";
import type { PeerAddress } from "./peers.js";
import type { SalvageFiles } from "./salvage/salvage-files.js";
import type { SalvageSnapshots } from "./salvage/salvage-snapshots.js";
import type { HaSnapshots, HaSnapshotsHost } from "./snapshots.js";

type SharedKind = "persist" | "apply" | "answer" | "hold" | "settle" | "refuse" | "note";
/**
 * The I/O actions (effects) that the protocol state machine requests and that are specific to hot
 * standby mode. Other effects, such as persisting and applying entries, are executed by code that
 * all replication modes share.
 */
export type HaOwnEffect = Exclude<HaEffect, { readonly kind: SharedKind }>;

export interface HaModeDeps {
  readonly core: HaCore;
  readonly syncMode: SyncMode;
  readonly own: PeerAddress;
  /**
   * The name under which this node authenticates to its peers. If peers are configured by name, it
   * is also the node's id in the replication protocol (`own.id`).
   */
  readonly nodeId: NodeId;
  readonly peers: readonly PeerAddress[];
  /**
   * Whether peers are configured by name. False if the single peer is configured by address only.
   */
  readonly named: boolean;
  /**
   * Whether peers may run NornicDB, a separate database whose replication protocol this project
   * extends. If set, a peer is sent the extensions only once it is known to support them.
   */
  readonly open: boolean;
  /**
   * Identifies this node's data directory, so that peers can detect a wipe: a wiped directory gets
   * a new id.
   */
  readonly disk: string;
  readonly log: LogStore;
  /**
   * Caches the state machine's format level, the version of the rules by which log entries are
   * applied. Undefined if the state machine has no format levels.
   */
  readonly level?: FormatLevelCache | undefined;
  readonly transport: Transport;
  readonly arbiter: Arbiter;
  readonly salvage: SalvageFiles;
  readonly guards?: VersionGuards | undefined;
  readonly salvageSnapshots: SalvageSnapshots;
  readonly failovers: FailoverLog;
  readonly pause: FailoverPause;
  readonly openSnapshots: (host: HaSnapshotsHost) => Promise<HaSnapshots>;
  readonly openVerification: (host: VerificationHost) => Verification;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly timing: HaTiming;
}

/** Timeouts and intervals of hot standby replication, in milliseconds. */
export interface HaTiming {
  /** Tick interval of the protocol state machine. */
  readonly tickMs: number;
  /**
   * After an event loop stall longer than this, a primary acknowledges no writes until it has
   * reconfirmed its role with the external lease service or its standbys.
   */
  readonly stallMs: number;
  /** Timeout of one call to a peer. */
  readonly callTimeoutMs: number;
  /** Interval between probes that check whether a silent peer's process is down. */
  readonly probeMs: number;
  readonly leaseTtlMs: number;
  /**
   * How long the primary batches WAL entries before sending them, unless a write waits for a
   * standby's acknowledgement; 0 disables batching.
   */
  readonly batchDelayMs: number;
  /** How long a write waits for a primary before it is refused. */
  readonly leaderWaitMs: number;
  /** Timeout of a write or read that is forwarded to another node. */
  readonly retryMs: number;
  /** How long a primary that is shutting down waits for a standby to take over. */
  readonly handOverMs: number;
}
