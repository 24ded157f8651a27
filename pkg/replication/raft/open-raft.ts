import { PromiseFile } from "../peers/promise-file.ts";
import { DEFAULT_RAFT_LIMITS, type RaftLimits, type RaftTicks } from "./core/options.ts";
import { createRaftCore, type RaftCore } from "./core/step.ts";
import type { DiscoverySettings } from "./membership/discovery.ts";
import { BOOTSTRAP_RULES } from "./membership/discovery-plan.ts";
import { MembersFile } from "./membership/members-file.ts";
import { RaftMode } from "./mode.ts";
import type { OpenRaftDeps, RaftModeDeps, RaftSettings, RaftTiming } from "./mode-deps.ts";
import { PrimaryRegionMode } from "./regions/primary-region-mode.ts";

/** The default election timeout of the releases that store no promise. */
const UNSTORED_PROMISE_MS = 1_000;

export async function openRaft(deps: OpenRaftDeps): Promise<RaftMode> {
  const recovered = await recoverRaft(deps);
  const { region } = deps.settings;
  return region === undefined ? new RaftMode(recovered) : new PrimaryRegionMode(recovered, region);
}

/**
 * Reads a member's files, and completes any interrupted snapshot install.
 * @throws ReplicationError `STORAGE_FAILED` if the members file cannot be parsed
 */
export async function recoverRaft(deps: OpenRaftDeps): Promise<RaftModeDeps> {
  const members = new MembersFile(deps.fileSystem, deps.directory);
  const stored = members.read();
  await recoverInterruptedInstall(deps, members, stored);
  const timing = toTiming(deps.settings);
  const discovery = toDiscovery(deps);
  const promises = await PromiseFile.open(deps, timing.electionMs, UNSTORED_PROMISE_MS);
  const core = newCore(deps, discovery, timing.tickMs, promises.inheritedMs);
  const own = { id: deps.nodeId, address: deps.settings.address };
  return {
    ...deps,
    core,
    own,
    discovery,
    members,
    storedConfigs: stored.configs,
    promises,
    timing,
  };
}

function toDiscovery({ nodeId, settings }: OpenRaftDeps): DiscoverySettings {
  const { bootstrap, isRejoining, initialVoters, remotes } = settings;
  const addresses = [...new Set(settings.join)].filter((address) => address !== settings.address);
  const seeds = addresses.map((address) => ({ address }));
  const peers = initialVoters.filter(({ id }) => id !== nodeId);
  if (remotes !== undefined) {
    if (bootstrap)
      return { seeds: [...peers, ...BOOTSTRAP_RULES.regionSeeds(remotes)], intent: "bootstrap" };
    const known = new Map([...seeds, ...peers, ...remotes].map((seed) => [seed.address, seed]));
    return { seeds: [...known.values()], intent: isRejoining ? "rejoin" : "join" };
  }
  if (bootstrap) return { seeds: peers, intent: "bootstrap" };
  if (!isRejoining) return { seeds, intent: "join" };
  return { seeds: seeds.length > 0 ? seeds : peers, intent: "rejoin" };
}

function newCore(
  deps: OpenRaftDeps,
  { seeds, intent }: DiscoverySettings,
  tickMs: number,
  inheritedPromiseMs: number,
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
    inheritedPromiseMs,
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

const TICK_MS_MAX = 50;
/** The wait for a leader ends before the default timeout, so that the outcome is known. */
const LEADER_WAIT_SHARE = 0.95;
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

function toLimits({ inflightMessagesMax, appendEntriesMax }: RaftSettings): RaftLimits {
  const limits = { ...DEFAULT_RAFT_LIMITS, inflightMessagesMax };
  return appendEntriesMax === undefined ? limits : { ...limits, batchEntriesMax: appendEntriesMax };
}

function toTiming(settings: RaftSettings): RaftTiming {
  const { electionTimeoutMs, leaderLeaseMs, heartbeatMs, retryMs } = settings;
  const tickMs = Math.max(1, Math.min(TICK_MS_MAX, Math.floor(heartbeatMs / TICKS_PER_HEARTBEAT)));
  return {
    tickMs,
    electionMs: electionTimeoutMs,
    stallMs: Math.max(5 * tickMs, Math.floor(leaderLeaseMs / 2)),
    callTimeoutMs: Math.max(1_000, 2 * electionTimeoutMs),
    leaderWaitMs: Math.min(4 * electionTimeoutMs, Math.ceil(LEADER_WAIT_SHARE * retryMs)),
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
