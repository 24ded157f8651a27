import { closeAllInOrder, once, parseNodeId } from "../base/index.js";
import type { Config } from "../config/index.js";
import { settingOf } from "../config/settings.js";
import type { ReplicatorDeps } from "../replication/client/base-replicator.js";
import {
  type AnyReplicator,
  HaStandbyReplicator,
  MultiRegionReplicator,
  RaftReplicator,
  StandaloneReplicator,
} from "../replication/client/index.js";
import {
  checkLimits,
  DEFAULT_LIMITS,
  describeFailure,
  type FromNode,
  type NodeChannel,
  type OpenChannel,
  ReplicationError,
  type ReplicationLimits,
} from "../replication/index.js";
import type { StateMachine } from "../replication/ports/index.js";
import {
  createRequestIds,
  type Logger,
  type Metrics,
  type Network,
  noMetrics,
  silentLogger,
  toLogger,
  type WithAnyLogger,
} from "../runtime/index.js";
import type { Clock } from "../runtime/time.js";
import { CheckedStateMachine, DefinedStateMachine } from "../state-machine/index.js";
import {
  type ConflictReads,
  connectStateMachine,
  type WriterPortSource,
} from "../storage/index.js";
import { toHaSetup } from "./modes/ha-setup.js";
import { toNodeSetup } from "./modes/node-setup.js";
import { toWritePolicy } from "./modes/write-policy.js";
import { loadOrCreateIdentity, type StateKind, type StoredIdentity } from "./node-identity.js";
import { type NodeSystem, nodeSystem } from "./node-system.js";
import { checkStateKind } from "./state-kind.js";
import { openWorkerChannel } from "./worker-channel.js";

export interface CreateReplicatorOptions {
  /** Defaults to no logging. */
  readonly logger?: Logger | undefined;
  /**
   * Metrics registry of the calling thread. The replication thread has its own, which
   * `ReplicatorClient.metrics` reads.
   */
  readonly metrics?: Metrics | undefined;
  readonly limits?: Partial<ReplicationLimits> | undefined;
  /**
   * A custom network to use instead of TCP between cluster members. Replication then runs in the
   * calling thread.
   */
  readonly network?: Network | undefined;
}

/**
 * Builds the replicator of the configured mode. It takes ownership of the state machine, which
 * `shutdown` closes. No I/O happens before `start`.
 * @throws ReplicationError `INVALID` for `multi_region` on a storage without multi-region support
 */
export function createReplicator(
  config: Config,
  storage: StateMachine & Partial<WriterPortSource>,
  given: WithAnyLogger<CreateReplicatorOptions> = {},
): AnyReplicator {
  const options = { ...given, logger: toLogger(given.logger) };
  const system = nodeSystem();
  const { network = system.network } = options;
  return createReplicatorOn({ ...system, network }, config, storage, options);
}

const loadHost = once(() => import("./open-host.js"));

/**
 * Imports the code of the clustered modes in advance. Simulations need this because a dynamic
 * import takes real time, during which simulated time would advance.
 */
export async function preloadModes(): Promise<void> {
  const { loadBackup, loadGraphRules, loadHaMode, loadRaftMode } = await loadHost();
  await Promise.all([loadBackup(), loadGraphRules(), loadHaMode(), loadRaftMode()]);
}

/**
 * Like `createReplicator`, with an injected clock, timers, random source, file system and network.
 * Simulations need `config.cluster.threads` to be `single`.
 */
export function createReplicatorOn(
  system: NodeSystem,
  config: Config,
  storage: StateMachine & Partial<WriterPortSource>,
  options: CreateReplicatorOptions,
): AnyReplicator {
  checkStorageSupports(config, storage);
  const checked = isBuiltIn(storage) ? undefined : new CheckedStateMachine(storage, system.clock);
  const stateMachine = checked ?? storage;
  const limits: ReplicationLimits = {
    ...DEFAULT_LIMITS,
    ...(checked && { applyBatchEntriesMax: APPLY_BATCH_ENTRIES_MAX }),
    applyTimeoutMs: config.cluster.applyTimeoutMs ?? (checked ? APPLY_TIMEOUT_MS : 0),
    trailingEntries: config.logKeeping.trailingEntries,
    compactionThresholdEntries: config.logKeeping.snapshotThresholdEntries,
    freeBytesMin: config.diskReserveBytes,
    scrubIntervalMs: config.scrubIntervalMs,
    commitTimeoutMs: config.logKeeping.commitTimeoutMs,
    ...options.limits,
  };
  checkLimits(limits);
  if (kindOf(storage) !== "defined") warnOfSnapshotSettings(config, options.logger);
  const { clock, timers, random } = system;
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
    maxLagEntries: config.cluster.maxLagEntries,
    writePolicy: toWritePolicy(config),
    abandonStateMachine: checked && ((idleMs) => checked.abandon(idleMs)),
    open: openAfterIdentity(system, config, stateMachine, kindOf(storage), (identity) =>
      openOn(system, config, stateMachine, options, limits, identity),
    ),
  };
  if (config.mode === "standalone") return new StandaloneReplicator(deps);
  if (config.mode === "ha_standby") return new HaStandbyReplicator(deps);
  if (config.mode === "raft") return new RaftReplicator(deps);
  return new MultiRegionReplicator({
    ...deps,
    conflictStore: listsConflicts(storage) ? storage : undefined,
    encodeResolution: async (id, choice) =>
      (await import("../storage/crdt/codec/region-commands.js")).encodeRegionOperation({
        op: "resolve",
        id,
        choice,
      }),
  });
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

function checkStorageSupports(config: Config, storage: StateMachine): void {
  if (config.mode === "multi_region" && storage.regions === undefined) {
    throw new ReplicationError(
      "INVALID",
      "this storage does not support multi-region replication",
      {
        field: "storage",
        hint: "use openReplicator, or open the storage with openRegionStorage",
      },
    );
  }
  if (config.backup.url !== null && !("path" in storage && "committed" in storage)) {
    throw new ReplicationError("INVALID", "continuous backup supports only the built-in store", {
      field: "NORNICDB_BACKUP_URL",
      hint: "unset it: nornicctl restore cannot replay the log of another state machine",
    });
  }
  if (config.backup.restoreIfEmpty === true) {
    throw new ReplicationError("INVALID", "a store that is already open cannot be restored", {
      field: "NORNICDB_BACKUP_RESTORE_IF_EMPTY",
      hint: "use openReplicator or openGraph, or unset it",
    });
  }
}

function listsConflicts(storage: StateMachine): storage is StateMachine & ConflictReads {
  return "conflicts" in storage && "endedConflicts" in storage;
}

/**
 * Default timeout for an application-defined state machine that makes no progress applying entries.
 * The built-in stores have none by default, because a long statement cannot report progress.
 */
const APPLY_TIMEOUT_MS = 20_000;
/**
 * Maximum entries per apply batch for an application's state machine, where every batch is a round
 * trip between two threads.
 */
const APPLY_BATCH_ENTRIES_MAX = 512;

/**
 * Warns about snapshot settings that have no effect on this store. Configuration validation cannot
 * do so, because it does not know the type of the state machine.
 */
function warnOfSnapshotSettings({ logKeeping }: Config, logger: Logger | undefined): void {
  const values = [
    ["cluster.raft.snapshot_interval", logKeeping.snapshotIntervalMs],
    ["cluster.raft.snapshot_retain", logKeeping.snapshotsRetained],
  ] as const;
  for (const [setting, value] of values) {
    const { kind, default: preset } = settingOf(setting);
    if (value === kind.parse(preset as string)) continue;
    const text = `${setting} has no effect: this store is durable without snapshot files; the setting applies to defineStateMachine`;
    logger?.log("warn", "setting_without_effect", text, { setting });
  }
}

function kindOf(storage: StateMachine): StateKind {
  if (storage instanceof DefinedStateMachine) return "defined";
  return "getNode" in storage ? "graph" : "custom";
}

function isBuiltIn(storage: StateMachine & Partial<WriterPortSource>): boolean {
  return "writeOffline" in storage || storage.writerPort !== undefined;
}

/**
 * Opens the message channel to the replication node, after loading the node's identity from the
 * data directory or creating it there.
 */
function openAfterIdentity(
  system: NodeSystem,
  config: Config,
  storage: StateMachine,
  state: StateKind,
  open: (identity: StoredIdentity) => Promise<OpenChannel>,
): OpenChannel {
  return (deliver) => {
    let channel: NodeChannel | undefined;
    const wanted = { nodeId: config.nodeId, clusterId: config.cluster.clusterId, state };
    const load = async (): Promise<StoredIdentity> => {
      // `openStateMachine` has checked before it created the snapshot directory.
      if (state !== "defined") checkStateKind(config, state, system.fileSystem);
      return loadOrCreateIdentity(wanted, config.cluster.dataDir, system);
    };
    void load()
      .then(open)
      .then((openChannel) => {
        channel = openChannel(deliver);
      })
      .catch(async (error: unknown) => {
        deliver({ kind: "start_failed", error: describeFailure(error) });
        // Startup failed before the node took ownership of the storage, so close it here.
        await closeAllInOrder([() => storage.close()]).catch(() => {});
        deliver({ kind: "stopped" });
      });
    return {
      send: (message) => channel?.send(message),
      close: async () => channel?.close(),
    };
  };
}

async function openOn(
  system: NodeSystem,
  config: Config,
  stateMachine: StateMachine & Partial<WriterPortSource>,
  options: CreateReplicatorOptions,
  limits: ReplicationLimits,
  identity: StoredIdentity,
): Promise<OpenChannel> {
  const logger = options.logger ?? silentLogger;
  const ofMode =
    config.mode === "ha_standby"
      ? toHaSetup(config, identity)
      : toNodeSetup(config, identity, stateMachine.regions?.resolves);
  const setup = { ...ofMode, hasOwnCommands: stateMachine.commandRules === "none" };
  // An application-supplied network object cannot be passed to another thread.
  const needsThisThread = options.network !== undefined && config.mode !== "standalone";
  if (config.cluster.isReplicationApart && !needsThisThread) {
    return openWorkerChannel({ setup, limits, stateMachine, logger, timers: system.timers });
  }
  // Loaded on demand: replication usually runs in a worker, and this thread does not need the code.
  const { openHost } = await loadHost();
  const metrics = options.metrics ?? noMetrics;
  const readMetrics = async () => ({});
  let deliver: (message: FromNode) => void = () => {};
  const port = config.cluster.threads === "worker" ? stateMachine.writerPort?.() : undefined;
  const host = await openHost({
    setup,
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
