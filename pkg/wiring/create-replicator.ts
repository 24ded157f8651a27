import type { MessagePort } from "node:worker_threads";
import type { ExtendAdmin } from "../admin/admin-listener.ts";
import { invariant, once, parseNodeId } from "../base/index.ts";
import type { Config } from "../config/index.ts";
import { settingOf } from "../config/settings.ts";
import type { StoredIdentity } from "../data-dir/identity.ts";
import type { ReplicatorDeps } from "../replication/client/base-replicator.ts";
import {
  type AnyReplicator,
  HaStandbyReplicator,
  MultiRegionReplicator,
  RaftReplicator,
  StandaloneReplicator,
} from "../replication/client/index.ts";
import { ReplicationError } from "../replication/errors.ts";
import type { FromNode, OpenChannel } from "../replication/index.ts";
import { checkLimits, DEFAULT_LIMITS, type ReplicationLimits } from "../replication/limits.ts";
import type { StateMachine } from "../replication/ports/index.ts";
import {
  createRequestIds,
  type Logger,
  type Metrics,
  noMetrics,
  silentLogger,
} from "../runtime/index.ts";
import type { Clock } from "../runtime/time.ts";
import { CheckedStateMachine } from "../state-machine/index.ts";
import { connectStateMachine, type WriterPortSource } from "../state-machine/state-machine-port.ts";
import { observedMetrics, recorderOf } from "./forwarding-metrics.ts";
import { configForKind, peerNameOf } from "./kinds/check-kind.ts";
import { type RegionDeps, type StateKind, traitsOf } from "./kinds/state-kind.ts";
import type { LocalAdmin } from "./local-admin.ts";
import { toHaSetup } from "./modes/ha-setup.ts";
import { toNodeSetup } from "./modes/node-setup.ts";
import { toWritePolicy } from "./modes/write-policy.ts";
import { loadBackupCheck, NodeStartup } from "./node-startup.ts";
import type { NodeSystem } from "./node-system.ts";
import type { CreateReplicatorOptions } from "./replicator-options.ts";
import { WorkerChannel } from "./worker-channel.ts";

/** The options of a replicator inside the database's server, which has the listeners. */
export interface NodeOptions extends CreateReplicatorOptions {
  /** See `WriterGateDeps`. */
  readonly gatePort?: MessagePort;
  readonly extendAdmin?: ExtendAdmin;
  readonly localAdmin?: LocalAdmin;
  /** Ends a start that waits for the backup, for a caller that cannot close the node yet. */
  readonly stopping?: AbortSignal | undefined;
  /** The caller has applied `backup.restore_if_empty` before it opened the state. */
  readonly isRestored?: boolean;
  readonly server?: {
    /** The registry of this thread only. */
    readonly metrics: Metrics | undefined;
    adminUrl(): string | null;
  };
}

const loadHost = once(() => import("./open-host.ts"));

/**
 * Imports the code of the clustered modes in advance. Simulations need this because a dynamic
 * import takes real time, during which simulated time would advance.
 */
export async function preloadModes(kind?: StateKind): Promise<void> {
  const { loadBackup, loadHaMode, loadRaftMode, loadSkipping } = await loadHost();
  await Promise.all([loadBackup(), kind?.commandRules?.load(), loadHaMode(), loadRaftMode()]);
  await loadBackupCheck();
  await (await loadSkipping()).loadWithMembers();
}

/**
 * Builds the replicator of the configured mode on an injected clock, timers, random source, file system and network.
 * Simulations need `config.cluster.threads` to be `single`.
 */
export function createReplicatorOn(
  system: NodeSystem,
  given: Config,
  storage: StateMachine & Partial<WriterPortSource>,
  options: NodeOptions & { readonly kind: StateKind },
): AnyReplicator {
  const { kind } = options;
  const config = configForKind(kind, given);
  const toStart = options.isRestored ? withoutRestore(config) : config;
  kind.checkConfig?.(toStart, storage);
  const checked = kind.runsUserCode ? new CheckedStateMachine(storage, system.clock) : undefined;
  const stateMachine = checked ?? storage;
  const limits = limitsOf(config, options);
  checkLimits(limits);
  warnOfIneffectiveSettings(config, kind, options.logger);
  const { clock, timers, random } = system;
  const { server, logger = silentLogger } = options;
  const startup = new NodeStartup({
    system,
    config: toStart,
    stateMachine,
    kind,
    logger,
    hasServer: server !== undefined,
    extendAdmin: options.extendAdmin,
    localAdmin: options.localAdmin,
    stopping: options.stopping,
    hasCheckedBackup: options.isRestored === true && config.backup.restoreIfEmpty === true,
  });
  const deps: ReplicatorDeps = {
    stateMachine,
    nodeId: config.nodeId === null ? null : (parseNodeId(config.nodeId) ?? null),
    clock,
    timers,
    createRequestId: createRequestIds({
      clock: checked ? logClock(clock, storage) : clock,
      random,
    }),
    limits,
    logger,
    readLevel: config.cluster.readConsistency,
    maxLagEntries: config.cluster.maxLagEntries,
    writePolicy: toWritePolicy(config),
    abandonStateMachine: checked && ((idleMs) => checked.abandon(idleMs)),
    cancelStart: () => startup.cancel(),
    observeWrite: (write) => startup.admin?.observeWrite(write),
    adminUrl: server?.adminUrl ?? (() => startup.admin?.url ?? null),
    writeSnapshot: async (reader, path) =>
      (await import("./restore/saved-snapshot.ts")).writeSnapshot(reader, path, {
        config,
        replicator,
        kind,
      }),
    open: (deliver) =>
      startup.open(replicator, deliver, (identity) => {
        const registry = (server ?? startup.admin)?.metrics;
        return openOn(system, config, stateMachine, { ...options, registry }, limits, identity);
      }),
  };
  const replicator = replicatorOfMode(config, deps, kind, storage);
  return replicator;
}

function limitsOf(
  config: Config,
  { kind, limits }: Pick<NodeOptions, "limits"> & { readonly kind: StateKind },
): ReplicationLimits {
  const { runsUserCode } = kind;
  return {
    ...DEFAULT_LIMITS,
    ...(runsUserCode && APPLY_BATCH_LIMITS),
    applyTimeoutMs: config.cluster.applyTimeoutMs ?? (runsUserCode ? APPLY_TIMEOUT_MS : 0),
    stalenessMsMax: config.cluster.maxStalenessMs ?? 0,
    trailingEntries: config.logKeeping.trailingEntries,
    compactionThresholdEntries: config.logKeeping.snapshotThresholdEntries,
    bulkLogBytesMax: needsTrailingEntries(config, limits) ? 0 : (kind.bulkLogBytesMax ?? 0),
    freeBytesMin: config.diskReserveBytes,
    scrubIntervalMs: config.scrubIntervalMs,
    commitTimeoutMs: config.logKeeping.commitTimeoutMs,
    ...limits,
  };
}

function withoutRestore(config: Config): Config {
  return { ...config, backup: { ...config.backup, restoreIfEmpty: false } };
}

function replicatorOfMode(
  config: Config,
  deps: ReplicatorDeps,
  kind: StateKind,
  storage: StateMachine,
): AnyReplicator {
  if (config.mode === "standalone") return new StandaloneReplicator(deps);
  if (config.mode === "ha_standby") return new HaStandbyReplicator(deps);
  if (config.mode === "raft") return new RaftReplicator(deps);
  const hasPrimaryRegion = config.region.primary !== undefined;
  const regionDeps = hasPrimaryRegion ? withoutConflicts(storage) : kind.regionDeps?.(storage);
  invariant(regionDeps !== undefined, "the kind supports active-active regions");
  return new MultiRegionReplicator({ ...deps, ...regionDeps, hasPrimaryRegion });
}

/** @throws ReplicationError `INVALID` if the storage is that of an active-active region */
function withoutConflicts({ regions }: StateMachine): RegionDeps {
  if (regions !== undefined) {
    throw new ReplicationError("INVALID", "this storage is for active-active regions", {
      field: "NORNICDB_CLUSTER_PRIMARY_REGION",
      hint: "unset it, or open a new storage with openSqliteStorage",
    });
  }
  const encodeResolution = (id: string): never => {
    throw new ReplicationError("NOT_FOUND", `no conflict ${id}: a primary region has no conflicts`);
  };
  return { conflictStore: undefined, encodeResolution };
}

/**
 * A generated request id holds its creation time, by which it expires. That time must not be behind
 * the log's, which the leader assigns.
 */
function logClock(clock: Clock, storage: StateMachine): Clock {
  let logMs = 0;
  let readAtMs = 0;
  const observe = (timeMs: number | undefined): void => {
    logMs = timeMs ?? 0;
  };
  return {
    monotonicMs: () => clock.monotonicMs(),
    wallMs: () => {
      const wallMs = clock.wallMs();
      if (wallMs !== readAtMs) {
        readAtMs = wallMs;
        const last = storage.lastTimestampMs?.();
        if (typeof last === "object") last.then(observe, () => {});
        else observe(last);
      }
      return Math.max(wallMs, logMs);
    },
  };
}

/**
 * Default timeout for an application-defined state machine that makes no progress applying entries.
 * The built-in stores have none by default, because a long statement cannot report progress.
 */
const APPLY_TIMEOUT_MS = 20_000;
/**
 * Limits of an apply batch for an application's state machine, where every batch is a round
 * trip between two threads.
 */
const APPLY_BATCH_LIMITS = { applyBatchBytesMax: 1024 * 1024 };

/**
 * Warns about settings that have no effect on this store. Configuration validation cannot
 * do so, because it does not know the type of the state machine.
 */
function warnOfIneffectiveSettings(
  { logKeeping, hrana, sqliteFile, files, cluster }: Config,
  { unsupported, servesHrana, codeId }: StateKind,
  logger: Logger | undefined,
): void {
  if (hrana !== undefined && !servesHrana) {
    const text =
      "hrana.addr has no effect: only openSqlite and nornicd sqlite serve libSQL clients";
    logger?.log("warn", "setting_without_effect", text, { setting: "hrana.addr" });
  }
  if (sqliteFile !== undefined) {
    const text =
      "sqlite_file has no effect: only nornic-replication/register and the SQLite drivers read it";
    logger?.log("warn", "setting_without_effect", text, { setting: "sqlite_file" });
  }
  if (files !== undefined) {
    const text = "files has no effect: only nornic-replication run replicates files";
    logger?.log("warn", "setting_without_effect", text, { setting: "files" });
  }
  if (cluster.releaseId !== undefined && codeId === undefined) {
    const text = "cluster.release_id has no effect: it applies to defineStateMachine";
    logger?.log("warn", "setting_without_effect", text, { setting: "cluster.release_id" });
  }
  if (unsupported.snapshotSettings === undefined) return;
  const values = [
    ["cluster.raft.snapshot_interval", logKeeping.snapshotIntervalMs],
    ["cluster.raft.snapshot_retain", logKeeping.snapshotsRetained],
  ] as const;
  for (const [setting, value] of values) {
    const { kind, default: preset } = settingOf(setting);
    if (value === kind.parse(preset as string)) continue;
    const text = `${setting} has no effect: ${unsupported.snapshotSettings}`;
    logger?.log("warn", "setting_without_effect", text, { setting });
  }
}

async function openOn(
  system: NodeSystem,
  config: Config,
  stateMachine: StateMachine & Partial<WriterPortSource>,
  options: NodeOptions & {
    readonly kind: StateKind;
    readonly registry: Metrics | undefined;
  },
  limits: ReplicationLimits,
  identity: StoredIdentity,
): Promise<OpenChannel> {
  const { kind, gatePort, logger = silentLogger } = options;
  const ofMode =
    config.mode === "ha_standby"
      ? toHaSetup(config, identity)
      : toNodeSetup(config, identity, stateMachine.regions?.resolves);
  const setup = {
    ...ofMode,
    stateName: peerNameOf(config, kind, system.fileSystem),
    forwardsMetrics: options.metrics !== undefined,
  };
  // An application-supplied network object cannot be passed to another thread.
  const needsThisThread = options.network !== undefined && config.mode !== "standalone";
  if (config.cluster.isReplicationApart && !needsThisThread) {
    const node = {
      setup,
      gatePort,
      limits,
      kind: traitsOf(kind),
      rulesUrl: kind.commandRules?.url().href,
    };
    const deps = { node, stateMachine, logger, metrics: options.metrics, timers: system.timers };
    return (deliver) => new WorkerChannel(deps, deliver);
  }
  // Loaded on demand: replication usually runs in a worker, and this thread does not need the code.
  const { openHost } = await loadHost();
  const { registry, metrics: given } = options;
  const metrics =
    registry && given
      ? observedMetrics(registry, recorderOf(given))
      : (registry ?? given ?? noMetrics);
  const readMetrics = async () => ({});
  let deliver: (message: FromNode) => void = () => {};
  const port = config.cluster.threads === "worker" ? stateMachine.writerPort?.() : undefined;
  const host = await openHost({
    setup,
    kind,
    gatePort,
    rules: await kind.commandRules?.load(),
    stateMachine: port ? connectStateMachine(port, stateMachine.applyAheadMax) : stateMachine,
    logger,
    metrics,
    limits,
    system,
    readMetrics,
    deliver: (message) => deliver(message),
  });
  return (deliverTo) => {
    deliver = deliverTo;
    void host.start();
    return {
      send: (message) => host.onMessage(message),
      close: async () => {
        // The node used the state machine through a message port and closed only that port, so
        // close the state machine itself here.
        if (port !== undefined) await stateMachine.close();
      },
    };
  };
}

/** Trailing entries serve followers, and an operator who has chosen the length of the log. */
function needsTrailingEntries(
  { mode, logKeeping }: Config,
  given: Partial<ReplicationLimits> = {},
): boolean {
  const {
    trailingEntries = logKeeping.trailingEntries,
    compactionThresholdEntries = logKeeping.snapshotThresholdEntries,
  } = given;
  return (
    mode !== "standalone" ||
    trailingEntries !== DEFAULT_LIMITS.trailingEntries ||
    compactionThresholdEntries !== DEFAULT_LIMITS.compactionThresholdEntries
  );
}
