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
import type { LogStore, StateMachine, Transport } from "../ports/index.js";
import type { SetAside } from "../set-aside/index.js";
import type { FormatLevelCache } from "../upgrade/index.js";
import type { EvidenceDeps } from "../verification/evidence.js";
import { Verification } from "../verification/index.js";
import { DEFAULT_RAFT_LIMITS, type RaftLimits, type RaftTicks } from "./core/options.js";
import { createRaftCore, type RaftCore } from "./core/step.js";
import type { DiscoverySettings } from "./membership/discovery.js";
import { MembersFile } from "./membership/members-file.js";
import { RaftMode } from "./mode.js";
import type { RaftModeDeps, RaftTiming } from "./mode-deps.js";
import type { KeysOf } from "./requests/blocked-keys.js";
import { RaftSnapshots } from "./snapshots.js";

/** Operator settings. Times are in milliseconds. */
export interface RaftSettings {
  readonly bootstrap: boolean;
  /**
   * If true, a node without a membership asks the other initial voters and joins their cluster. With
   * `bootstrap`, it founds one if all of them are empty; without, it keeps them from doing so.
   */
  readonly bootstrapOnce?: boolean | undefined;
  /** Addresses of members, which a node without a membership asks to add it. */
  readonly join?: readonly string[] | undefined;
  /**
   * The voters at bootstrap, including this node. After bootstrap, these addresses are tried when a
   * member is unreachable at the address in the log.
   */
  readonly initialVoters: readonly { readonly id: NodeId; readonly address: string }[];
  /** This node's advertised address. */
  readonly address: string;
  readonly electionTimeoutMs: number;
  readonly heartbeatMs: number;
  readonly leaderLeaseMs: number;
  readonly inflightMessagesMax: number;
  /** How long a write with an unknown outcome is retried. */
  readonly retryMs: number;
  /** Interval between the checks that all replicas hold the same data. Defaults to 30 s. */
  readonly verifyIntervalMs?: number | undefined;
  readonly verifySampleRatio?: number | undefined;
  /** Maximum entries per append request. By default only the byte limit applies. */
  readonly appendEntriesMax?: number | undefined;
  /** If true, this node asks the leader to demote it to learner whenever it is a voter. */
  readonly learner?: boolean | undefined;
}

export interface OpenRaftDeps {
  readonly nodeId: NodeId;
  /** Identifies the data directory. Wiping the directory changes it. */
  readonly diskId: string;
  readonly renewDiskId?: RaftModeDeps["renewDiskId"];
  readonly settings: RaftSettings;
  /**
   * The directory for the stored cluster configurations (the members file) and incoming snapshots.
   */
  readonly directory: string;
  readonly log: LogStore;
  readonly stateMachine: StateMachine;
  readonly setAside: SetAside;
  readonly evidence?: EvidenceDeps | undefined;
  readonly level?: FormatLevelCache | undefined;
  readonly transport: Transport;
  readonly fileSystem: FileSystem;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics?: Metrics | undefined;
  /**
   * Extracts the keys that a command writes, so that reads and writes can be checked against
   * uncommitted writes of the same key. If undefined, those checks are skipped.
   */
  readonly keysOf?: KeysOf | undefined;
  /**
   * Returns the handler for an additional admin command that runs on the leader; undefined for an
   * unknown action.
   */
  readonly work?: RaftModeDeps["work"];
  readonly neighbours?: RaftModeDeps["neighbours"];
}

/**
 * Opens Raft mode on a node's data directory, after completing any interrupted snapshot install.
 * @throws ReplicationError `STORAGE_FAILED` if the members file cannot be parsed
 */
export async function openRaft(deps: OpenRaftDeps): Promise<RaftMode> {
  const { nodeId, settings, log, stateMachine, fileSystem, clock, timers, random } = deps;
  const members = new MembersFile(fileSystem, deps.directory);
  const stored = members.read();
  await recoverInterruptedInstall(deps, members, stored);
  const timing = toTiming(settings);
  const discovery = toDiscovery(deps);
  return new RaftMode({
    core: newCore(deps, discovery, timing.tickMs),
    discovery,
    renewDiskId: deps.renewDiskId,
    own: { id: nodeId, address: settings.address },
    configured: settings.initialVoters,
    isLearner: settings.learner,
    logger: deps.logger,
    log,
    transport: deps.transport,
    members,
    storedConfigs: stored.configs,
    openSnapshots: (host) =>
      RaftSnapshots.open(
        {
          nodeId,
          directory: join(deps.directory, "incoming"),
          log,
          stateMachine,
          members,
          fileSystem,
          timers,
          random,
          logger: deps.logger,
        },
        host,
      ),
    openVerification: (host) =>
      new Verification(
        {
          setAside: deps.setAside,
          evidence: deps.evidence,
          stateMachine,
          fileSystem,
          directory: join(deps.directory, "verification"),
          clock,
          timers,
          logger: deps.logger,
          metrics: deps.metrics ?? noMetrics,
          intervalMs: settings.verifyIntervalMs ?? VERIFY_INTERVAL_MS,
          sampleRatio: settings.verifySampleRatio,
        },
        host,
      ),
    failovers: FailoverLog.open(deps),
    level: deps.level,
    keysOf: deps.keysOf,
    work: deps.work,
    neighbours: deps.neighbours,
    clock,
    timers,
    timing,
  });
}

function toDiscovery({ nodeId, settings }: OpenRaftDeps): DiscoverySettings {
  const { bootstrap, bootstrapOnce = false, initialVoters } = settings;
  const addresses = [...new Set(settings.join)].filter((address) => address !== settings.address);
  const seeds = addresses.map((address) => ({ address }));
  if (!bootstrapOnce) return { seeds, intent: "join" };
  const peers = initialVoters.filter(({ id }) => id !== nodeId);
  if (bootstrap) return { seeds: peers, intent: "bootstrap" };
  return { seeds: seeds.length > 0 ? seeds : peers, intent: "rejoin" };
}

function newCore(
  deps: OpenRaftDeps,
  { seeds, intent }: DiscoverySettings,
  tickMs: number,
): RaftCore {
  const { settings } = deps;
  return createRaftCore({
    id: deps.nodeId,
    disk: deps.diskId,
    seed: Buffer.from(deps.random.bytes(4)).readUInt32LE(0),
    bootstrap: settings.bootstrap && seeds.length === 0,
    ...(seeds.length > 0 && { discovery: intent === "join" ? "join" : "unanimous" }),
    initialVoters: settings.initialVoters,
    ticks: toTicks(settings, tickMs),
    tickMs,
    limits: toLimits(settings),
  });
}

/**
 * Finishes a snapshot install that a crash interrupted. The state machine restores atomically, so
 * it has either its old state or the snapshot. In the latter case the log is reset to the
 * snapshot's position, unless it already matches.
 */
async function recoverInterruptedInstall(
  { stateMachine, log }: OpenRaftDeps,
  members: MembersFile,
  { configs, installing }: ReturnType<MembersFile["read"]>,
): Promise<void> {
  if (installing === null) return;
  const applied = await stateMachine.getWALPosition();
  const isRestored = applied.index === installing.index;
  if (isRestored && log.termAt(applied.index) !== applied.term) await log.reset(applied);
  await members.write({ configs, installing: null });
}

export const VERIFY_INTERVAL_MS = 30_000;
const TICK_MS_MAX = 50;
/**
 * Timer ticks per heartbeat interval. Kept low because timer wake-ups are most of an idle node's
 * CPU cost.
 */
const TICKS_PER_HEARTBEAT = 2;
/**
 * Heartbeat intervals without quorum contact after which the leader refuses writes to keys that
 * already have an uncommitted write.
 */
const HEARTBEATS_MISSED = 2;

/** The tick length for these settings, in milliseconds. */
export function raftTickMs({ heartbeatMs }: RaftSettings): number {
  return Math.max(1, Math.min(TICK_MS_MAX, Math.floor(heartbeatMs / TICKS_PER_HEARTBEAT)));
}

function toLimits({ inflightMessagesMax, appendEntriesMax }: RaftSettings): RaftLimits {
  const limits = { ...DEFAULT_RAFT_LIMITS, inflightMessagesMax };
  return appendEntriesMax === undefined ? limits : { ...limits, batchEntriesMax: appendEntriesMax };
}

function toTiming(settings: RaftSettings): RaftTiming {
  const { electionTimeoutMs, leaderLeaseMs, heartbeatMs, retryMs } = settings;
  const tickMs = raftTickMs(settings);
  return {
    tickMs,
    electionMs: electionTimeoutMs,
    stallMs: Math.max(5 * tickMs, Math.floor(leaderLeaseMs / 2)),
    callTimeoutMs: Math.max(1_000, 2 * electionTimeoutMs),
    leaderWaitMs: 4 * electionTimeoutMs,
    retryMs,
    outageMs: HEARTBEATS_MISSED * heartbeatMs,
    handOverMs: 2 * electionTimeoutMs,
  };
}

/**
 * The leader lease tolerates a clock drift between two nodes of up to the election timeout divided
 * by this value.
 */
const DRIFT_DIVISOR = 10;

function toTicks(settings: RaftSettings, tickMs: number): RaftTicks {
  const electionTicks = Math.ceil(settings.electionTimeoutMs / tickMs);
  const driftTicks = Math.ceil(electionTicks / DRIFT_DIVISOR);
  const leaseTicks = Math.floor(settings.leaderLeaseMs / tickMs);
  return {
    heartbeatTicks: Math.max(1, Math.round(settings.heartbeatMs / tickMs)),
    electionTicks,
    leaseTicks: Math.max(0, Math.min(leaseTicks, electionTicks - driftTicks - 2)),
    driftTicks,
    diskStallTicks: 3 * electionTicks,
    transferTicks: electionTicks,
  };
}
