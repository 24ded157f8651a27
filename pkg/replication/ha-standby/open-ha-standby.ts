import { join } from "node:path";
import type { NodeId } from "../../base/index.js";
import {
  type Clock,
  type FileSystem,
  type Logger,
  type Metrics,
  noMetrics,
  type Random,
  type Timers,
} from "../../runtime/index.js";
import { FailoverLog } from "../failover-log.js";
import type { Arbiter, LogStore, StateMachine, Transport, VersionGuards } from "../ports/index.js";
import type { SetAside } from "../set-aside/index.js";
import type { FormatLevelCache } from "../upgrade/index.js";
import type { EvidenceDeps } from "../verification/evidence.js";
import { Verification } from "../verification/index.js";
import { DEFAULT_HA_LIMITS, type HaTicks, type SyncMode } from "./core/options.js";
import { createHaCore } from "./core/step.js";
import { FailoverPause } from "./failover-pause.js";
import { InstallMarker } from "./install-marker.js";
import { HaMode } from "./mode.js";
import type { HaTiming } from "./mode-deps.js";
import type { PeerAddress } from "./peers.js";
import { SalvageFiles } from "./salvage/salvage-files.js";
import { SalvageSnapshots } from "./salvage/salvage-snapshots.js";
import { HaSnapshots } from "./snapshots.js";

/** Operator settings; durations are in milliseconds. */
export interface HaSettings {
  /** This node's id and address as its peers know them. */
  readonly own: PeerAddress;
  readonly peers: readonly PeerAddress[];
  /** False if nodes are configured by address only; `id` is then derived from the address. */
  readonly named: boolean;
  /**
   * Whether peers may run NornicDB, a separate database whose replication protocol this project
   * extends. If set, a peer is sent the extensions only once it is known to support them.
   */
  readonly open?: boolean | undefined;
  readonly startsAsPrimary: boolean;
  readonly arbiter: "peer" | "witness" | "etcd";
  readonly policy: "consistency" | "availability";
  readonly syncMode: SyncMode;
  /** In `sync` mode, accept writes without a standby after this long. Null: keep refusing them. */
  readonly fallbackMs: number | null;
  readonly autoFailover: boolean;
  readonly heartbeatMs: number;
  readonly failoverTimeoutMs: number;
  readonly leaseTtlMs: number;
  readonly batchEntriesMax: number;
  /**
   * The longest time that the primary may batch WAL entries before sending them, unless a write
   * waits for a standby's acknowledgement.
   */
  readonly batchTimeoutMs: number;
  /** How long a write with an unknown outcome is retried. */
  readonly retryMs: number;
  readonly verifyIntervalMs: number;
  readonly verifySampleRatio?: number | undefined;
}

export interface OpenHaStandbyDeps {
  /** The node's name in the cluster. */
  readonly nodeId: NodeId;
  readonly clusterId: string;
  /**
   * Identifies the data directory. Wiping the directory changes the id, so that peers can detect
   * the data loss.
   */
  readonly diskId: string;
  readonly settings: HaSettings;
  /**
   * Directory for verification reports, incoming snapshots and salvage files (writes that a
   * failover discarded).
   */
  readonly directory: string;
  readonly log: LogStore;
  readonly stateMachine: StateMachine;
  readonly setAside: SetAside;
  readonly evidence?: EvidenceDeps | undefined;
  readonly level?: FormatLevelCache | undefined;
  /**
   * Rewrites the expected record versions of conditional writes when writes lost in a failover are
   * replayed. This is needed because a version is a log index, and replayed writes get new indexes.
   * If omitted, commands are replayed unchanged.
   */
  readonly guards?: VersionGuards | undefined;
  readonly transport: Transport;
  readonly arbiter: Arbiter;
  readonly fileSystem: FileSystem;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics?: Metrics | undefined;
}

/**
 * Opens the hot standby mode, first completing a snapshot install that a crash interrupted. The
 * mode takes ownership of the transport and the arbiter.
 * @throws ReplicationError `STORAGE_FAILED` if one of the mode's files is corrupt
 */
export async function openHaStandby(deps: OpenHaStandbyDeps): Promise<HaMode> {
  const { settings, log, stateMachine, fileSystem, clock, timers, logger, directory } = deps;
  const metrics = deps.metrics ?? noMetrics;
  const installing = new InstallMarker(fileSystem, directory);
  await finishInstall(installing, stateMachine, log);
  const timing = toTiming(settings);
  const salvageFolder = join(directory, "salvage");
  return new HaMode({
    core: newCore(deps, timing),
    syncMode: settings.syncMode,
    nodeId: deps.nodeId,
    own: settings.own,
    peers: settings.peers,
    named: settings.named,
    open: settings.open === true,
    disk: deps.diskId,
    level: deps.level,
    log,
    transport: deps.transport,
    arbiter: deps.arbiter,
    failovers: FailoverLog.open({ fileSystem, directory, clock, logger }),
    pause: FailoverPause.open({ fileSystem, directory, clock, logger, metrics }),
    salvage: new SalvageFiles({ ...deps, directory: salvageFolder }),
    guards: deps.guards,
    salvageSnapshots: new SalvageSnapshots({ ...deps, directory: salvageFolder }),
    openSnapshots: (host) =>
      HaSnapshots.open({ ...deps, directory: join(directory, "incoming"), installing }, host),
    openVerification: (host) =>
      new Verification(
        {
          setAside: deps.setAside,
          evidence: deps.evidence,
          stateMachine,
          fileSystem,
          directory: join(directory, "verification"),
          clock,
          timers,
          logger,
          metrics,
          intervalMs: settings.verifyIntervalMs,
          sampleRatio: settings.verifySampleRatio,
        },
        host,
      ),
    clock,
    timers,
    logger,
    metrics,
    timing,
  });
}

function newCore({ settings, diskId }: OpenHaStandbyDeps, timing: HaTiming) {
  return createHaCore({
    id: settings.own.id,
    disk: diskId,
    peers: settings.peers.map(({ id }) => id),
    startsAsPrimary: settings.startsAsPrimary,
    arbiter: settings.arbiter === "peer" ? "peer" : "lease",
    policy: settings.policy,
    syncMode: settings.syncMode,
    autoFailover: settings.autoFailover,
    ticks: toTicks(settings, timing.tickMs),
    tickMs: timing.tickMs,
    limits: { ...DEFAULT_HA_LIMITS, batchEntriesMax: settings.batchEntriesMax },
  });
}

/**
 * HB-11: completes a snapshot install that a crash interrupted after the state machine was restored
 * but before the log was reset.
 */
async function finishInstall(
  installing: InstallMarker,
  stateMachine: StateMachine,
  log: LogStore,
): Promise<void> {
  const position = installing.read();
  if (position === null) return;
  const applied = await stateMachine.getWALPosition();
  const isInPlace = applied.index === position.index && applied.term === position.term;
  if (isInPlace && log.base.index !== position.index) await log.reset(position, position.index);
  await installing.clear();
}

const TICK_MS_MAX = 50;
const TICKS_PER_HEARTBEAT = 5;
/** Missed heartbeats after which a node is out of contact. */
const CONTACT_HEARTBEATS = 3;
/** Clock drift between two nodes is assumed to stay below the lease TTL divided by this. */
const DRIFT_DIVISOR = 6;
const FENCE_MS_MAX = 500;
const DAMPING_MS = 60_000;

function toTiming(settings: HaSettings): HaTiming {
  const { heartbeatMs, failoverTimeoutMs, leaseTtlMs, retryMs } = settings;
  const tickMs = Math.max(1, Math.min(TICK_MS_MAX, Math.floor(heartbeatMs / TICKS_PER_HEARTBEAT)));
  const handOverMs = Math.max(1_000, failoverTimeoutMs);
  return {
    tickMs,
    stallMs: Math.max(5 * tickMs, Math.floor(leaseTtlMs / DRIFT_DIVISOR)),
    callTimeoutMs: Math.max(1_000, failoverTimeoutMs),
    probeMs: Math.max(tickMs, Math.floor(heartbeatMs / 4)),
    leaseTtlMs,
    // Batch for only half of the configured timeout, so that a late timer does not exceed it.
    batchDelayMs: settings.syncMode === "async" ? Math.floor(settings.batchTimeoutMs / 2) : 0,
    leaderWaitMs: Math.min(handOverMs, retryMs / 2),
    retryMs,
    handOverMs,
  };
}

function toTicks(settings: HaSettings, tickMs: number): HaTicks {
  const { heartbeatMs, failoverTimeoutMs, leaseTtlMs, fallbackMs } = settings;
  const ticks = (ms: number) => Math.max(1, Math.round(ms / tickMs));
  const heartbeatTicks = ticks(heartbeatMs);
  const contactTicks = CONTACT_HEARTBEATS * heartbeatTicks;
  const ttlTicks = Math.floor(leaseTtlMs / tickMs);
  return {
    heartbeatTicks,
    contactTicks,
    lostTicks: Math.max(contactTicks, ticks(failoverTimeoutMs)),
    failoverTicks: Math.max(contactTicks, ticks(failoverTimeoutMs)),
    ttlTicks,
    renewTicks: Math.max(1, Math.min(heartbeatTicks, Math.floor(ttlTicks / 3))),
    driftTicks: Math.max(2, Math.ceil(ttlTicks / DRIFT_DIVISOR)),
    fenceTicks: ticks(Math.min(FENCE_MS_MAX, failoverTimeoutMs / 4)),
    requestTicks: Math.max(1, Math.ceil(ttlTicks / 3)),
    switchoverTicks: ticks(failoverTimeoutMs),
    dampingTicks: ticks(DAMPING_MS),
    fallbackTicks: fallbackMs === null ? null : ticks(fallbackMs),
  };
}
