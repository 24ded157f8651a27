import type { Config } from "../config/index.js";
import { openDirectories, snapshotDirectory } from "../data-dir/layout.js";
import { rejoinIfPending } from "../data-dir/rejoin.js";
import { ReplicationError } from "../replication/errors.js";
import { OutcomeLog } from "../replication/outcomes/outcome-log.js";
import { type Logger, toLogger, type WithAnyLogger } from "../runtime/index.js";
import {
  type ApplicationNode,
  type CommandContext,
  type CommandsDefinition,
  type CommandsNode,
  DefinedStateMachine,
  defineStateMachine,
  SnapshotStore,
  type StateMachineDefinition,
  StateMachineNode,
} from "../state-machine/index.js";
import { FirstVersion, settleVersion } from "../state-machine/versions.js";
import { type CreateReplicatorOptions, createReplicatorOn } from "./create-replicator.js";
import { checkMode, checkStateKind } from "./kinds/check-kind.js";
import { DEFINED_KIND } from "./kinds/defined.js";
import type { StateKind } from "./kinds/state-kind.js";
import { type NodeSystem, nodeSystem } from "./node-system.js";
import { type ConfigSources, toConfig } from "./settings/config-sources.js";

/**
 * The default logger: emits errors as process warnings, so that an application without a logger
 * still learns that its replicas diverge.
 */
const errorsAsWarnings: Logger = {
  log: (level, event, message, fields = {}) => {
    if (level !== "error" && event !== "clock_skew" && event !== "result_changed") return;
    process.emitWarning(message, { code: event, detail: JSON.stringify(fields) });
  },
  child: () => errorsAsWarnings,
};

/** Starts a node of a definition with `commands`, whose results are typed per command. */
export function openStateMachine<State extends object, Handlers, Snapshot>(
  definition: CommandsDefinition<State, Handlers, Snapshot>,
  source: Config | ConfigSources,
  given?: WithAnyLogger<CreateReplicatorOptions>,
): Promise<CommandsNode<State, Handlers>>;
/**
 * Starts a node of a state machine in the configured mode: loads its newest snapshot from
 * the data directory and replays the log. Without a logger, errors become process warnings.
 * @param source - where to read the settings, or a configuration from `loadConfig`
 * @throws ReplicationError `INVALID` for `multi_region`; `STORAGE_FAILED` if the state cannot be
 * recovered
 */
export function openStateMachine<State extends object, Command, Result, Snapshot>(
  definition: StateMachineDefinition<State, Command, Result, Snapshot, CommandContext>,
  source: Config | ConfigSources,
  given?: WithAnyLogger<CreateReplicatorOptions>,
): Promise<ApplicationNode<State, Command, Result>>;
export async function openStateMachine<State extends object, Command, Result, Snapshot>(
  members: StateMachineDefinition<State, Command, Result, Snapshot>,
  source: Config | ConfigSources,
  given: WithAnyLogger<CreateReplicatorOptions> = {},
): Promise<ApplicationNode<State, Command, Result>> {
  const definition = defineStateMachine(members);
  return openApplicationNode(DEFINED_KIND, source, given, (system, config, options) =>
    openStateMachineOn(system, definition, config, options),
  );
}

/**
 * Loads the settings and locks the data directory for `open`. Its state machine calls `onClosed`,
 * which releases the lock.
 */
export async function openApplicationNode<Node>(
  kind: StateKind,
  source: Config | ConfigSources,
  given: WithAnyLogger<CreateReplicatorOptions>,
  open: (
    system: NodeSystem,
    config: Config,
    options: Parameters<typeof openStateMachineOn>[3],
  ) => Promise<Node>,
): Promise<Node> {
  const options = { ...given, logger: toLogger(given.logger) };
  const config = toConfig(source, options.logger);
  const system = nodeSystem();
  const { logger = errorsAsWarnings, network = system.network } = options;
  checkConfig(kind, config);
  const directories = { dataDir: config.dataDir, replicationDir: config.cluster.dataDir };
  const lock = await openDirectories(directories, system.fileSystem, logger);
  let isLocked = true;
  const onClosed = () => {
    if (isLocked) lock.release();
    isLocked = false;
  };
  try {
    await rejoinIfPending(directories, system, logger);
    const all = { ...options, logger, onClosed };
    return await open({ ...system, network }, config, all);
  } catch (error) {
    onClosed();
    throw error;
  }
}

/**
 * Like `openStateMachine`, with an injected clock, file system and network, which may be simulated.
 */
export async function openStateMachineOn<State extends object, Command, Result, Snapshot>(
  system: NodeSystem,
  definition: StateMachineDefinition<State, Command, Result, Snapshot>,
  config: Config,
  options: CreateReplicatorOptions & { readonly logger: Logger; readonly onClosed?: () => void },
): Promise<ApplicationNode<State, Command, Result>> {
  const { logger, onClosed } = options;
  checkStateKind(config, DEFINED_KIND, system.fileSystem);
  const store = await SnapshotStore.open({
    fileSystem: system.fileSystem,
    logger,
    directory: snapshotDirectory(config),
    // Snapshots may use half of the free space that is reserved on the disk, because saving one
    // lets a node that is low on space compact its log.
    reserveBytes: config.diskReserveBytes / 2,
  });
  let replicator: ReturnType<typeof createReplicatorOn> | undefined;
  const outcomes = await OutcomeLog.open({
    fileSystem: system.fileSystem,
    replicationDir: config.cluster.dataDir,
    isStandalone: config.mode === "standalone",
    logger,
  });
  const machine = await DefinedStateMachine.open<State>(definition, {
    ...system,
    store,
    outcomes,
    settings: config.logKeeping,
    clusterId: config.cluster.clusterId,
    nodeId: config.nodeId ?? "",
    logger,
    memberRank: async () => {
      const { nodeId = "", peers = [] } = (await replicator?.health()) ?? {};
      return { rank: peers.filter(({ id }) => id < nodeId).length, count: peers.length + 1 };
    },
    onClosed,
  });
  const limits = {
    // The state machine decides when to snapshot; the log is compacted after every snapshot.
    compactionThresholdEntries: 1,
    segmentEntries: config.logKeeping.snapshotThresholdEntries,
    ...options.limits,
  };
  try {
    replicator = createReplicatorOn(system, config, machine, {
      ...options,
      limits,
      kind: DEFINED_KIND,
    });
    await replicator.start();
    const started = replicator;
    const firstVersion = new FirstVersion(
      () => machine.format(),
      (timeoutMs) =>
        settleVersion(started, system, {
          timeoutMs: timeoutMs || config.logKeeping.commitTimeoutMs,
        }),
    );
    return new StateMachineNode(replicator, machine, firstVersion, config.cluster.readConsistency, {
      timers: system.timers,
      logger,
    });
  } catch (error) {
    await replicator?.shutdown().catch(() => {});
    await machine.close();
    throw error;
  }
}

function checkConfig(kind: StateKind, config: Config): void {
  if (config.witness) {
    throw new ReplicationError("INVALID", "a witness stores no data and has no state machine", {
      field: "NORNICDB_WITNESS",
      hint: "run it with nornicd --witness",
    });
  }
  checkMode(kind, config.mode);
}
