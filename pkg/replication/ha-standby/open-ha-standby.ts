import { join } from "node:path";
import { noMetrics } from "../../runtime/index.ts";
import { PromiseFile } from "../peers/promise-file.ts";
import type { LogStore, StateMachine } from "../ports/index.ts";
import { SALVAGE_DIRECTORY } from "../salvage/salvage-files.ts";
import { SalvageSnapshots } from "../salvage/salvage-snapshots.ts";
import { DEFAULT_HA_LIMITS, type HaTicks } from "./core/options.ts";
import { createHaCore } from "./core/step.ts";
import { FailoverPause } from "./failover-pause.ts";
import { InstallMarker } from "./install-marker.ts";
import { HaMode } from "./mode.ts";
import type { HaSettings, HaTiming, OpenHaStandbyDeps } from "./mode-deps.ts";

/** The default lease TTL of the last release that stores no promise. */
const UNSTORED_PROMISE_MS = 1_200;

/**
 * Opens the hot standby mode, first completing a snapshot install that a crash interrupted. The
 * mode takes ownership of the transport and the arbiter.
 * @throws ReplicationError `STORAGE_FAILED` if one of the mode's files is corrupt
 */
export async function openHaStandby(deps: OpenHaStandbyDeps): Promise<HaMode> {
  const { settings, log, stateMachine, fileSystem, directory } = deps;
  const metrics = deps.metrics ?? noMetrics;
  const installing = new InstallMarker(fileSystem, directory);
  await finishInstall(installing, stateMachine, log);
  const timing = toTiming(settings);
  const promises = await PromiseFile.open(deps, timing.leaseTtlMs, UNSTORED_PROMISE_MS);
  return new HaMode({
    ...deps,
    core: newCore(deps, timing, promises.inheritedMs),
    promises,
    syncMode: settings.syncMode,
    own: settings.own,
    peers: settings.peers,
    named: settings.named,
    open: settings.open === true,
    installing,
    pause: FailoverPause.open({ ...deps, metrics }),
    salvageSnapshots: new SalvageSnapshots({
      ...deps,
      directory: join(directory, SALVAGE_DIRECTORY),
    }),
    metrics,
    timing,
  });
}

function newCore(
  { settings, diskId }: OpenHaStandbyDeps,
  timing: HaTiming,
  inheritedPromiseMs: number,
) {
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
    inheritedPromiseMs,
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
/** Below 1, so that a write without a primary is refused before it times out as unknown. */
const LEADER_WAIT_SHARE = 0.9;

function toTiming(settings: HaSettings): HaTiming {
  const { heartbeatMs, failoverTimeoutMs, leaseTtlMs, retryMs, contactTimeoutMs = 0 } = settings;
  const tickMs = Math.max(1, Math.min(TICK_MS_MAX, Math.floor(heartbeatMs / TICKS_PER_HEARTBEAT)));
  const handOverMs = Math.max(1_000, failoverTimeoutMs);
  return {
    tickMs,
    stallMs: Math.max(
      5 * tickMs,
      Math.floor(Math.max(leaseTtlMs, contactTimeoutMs) / DRIFT_DIVISOR),
    ),
    callTimeoutMs: Math.max(1_000, failoverTimeoutMs),
    probeMs: Math.max(tickMs, Math.floor(heartbeatMs / 4)),
    leaseTtlMs,
    batchTimeoutMs: settings.syncMode === "async" ? settings.batchTimeoutMs : 0,
    // A promotion only begins at the failover timeout.
    leaderWaitMs: Math.min(2 * handOverMs, LEADER_WAIT_SHARE * retryMs),
    retryMs,
    handOverMs,
  };
}

function toTicks(settings: HaSettings, tickMs: number): HaTicks {
  const { heartbeatMs, failoverTimeoutMs, leaseTtlMs, fallbackMs, contactTimeoutMs } = settings;
  const ticks = (ms: number) => Math.max(1, Math.round(ms / tickMs));
  const heartbeatTicks = ticks(heartbeatMs);
  const contactTicks = Math.max(
    CONTACT_HEARTBEATS * heartbeatTicks,
    ticks(contactTimeoutMs ?? failoverTimeoutMs),
  );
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
    // A long failover timeout must not delay the repetition of a lost renewal.
    requestTicks: Math.ceil(Math.max(ttlTicks, ticks(contactTimeoutMs ?? 0)) / 3),
    switchoverTicks: ticks(failoverTimeoutMs),
    dampingTicks: ticks(DAMPING_MS),
    fallbackTicks: fallbackMs === null ? null : ticks(fallbackMs),
  };
}
