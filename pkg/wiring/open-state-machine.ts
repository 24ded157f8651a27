import type { Config } from "../config/index.ts";
import { snapshotDirectory } from "../data-dir/layout.ts";
import { UNPROVEN } from "../replication/abort/core.ts";
import { OutcomeLog } from "../replication/outcomes/outcome-log.ts";
import type { Replicator } from "../replication/replicator.ts";
import type { Logger } from "../runtime/index.ts";
import { codeIdOf } from "../state-machine/code-id.ts";
import {
  type ApplicationHandle,
  type CommandContext,
  type CommandsDefinition,
  type CommandsHandle,
  DefinedStateMachine,
  defineStateMachine,
  SnapshotStore,
  type StateMachineDefinition,
  StateMachineNode,
} from "../state-machine/index.ts";
import { digestOfProcess, type SourceDigest } from "../state-machine/source-digest.ts";
import { FirstVersion, settleVersion } from "../state-machine/versions.ts";
import { checkStateKind } from "./kinds/check-kind.ts";
import { DEFINED_KIND } from "./kinds/defined.ts";
import type { NodeSystem } from "./node-system.ts";
import { openNode, withReplica } from "./open-node.ts";
import type { CreateReplicatorOptions } from "./replicator-options.ts";
import {
  type NodeSource,
  type OpenOptions,
  readArguments,
  toConfig,
} from "./settings/config-sources.ts";

/** Starts a node of a definition with `commands`, whose results are typed per command. */
export function openStateMachine<State extends object, Handlers, Snapshot>(
  definition: CommandsDefinition<State, Handlers, Snapshot>,
  source?: NodeSource,
  more?: OpenOptions,
): Promise<CommandsHandle<State, Handlers>>;
/**
 * Starts a node of a state machine in the configured mode: loads its newest snapshot from
 * the data directory and replays the log.
 * @throws ReplicationError `INVALID` for `multi_region` without a primary region;
 * `STORAGE_FAILED` if the state cannot be
 * recovered
 * @example
 * ```ts
 * import { defineStateMachine, openStateMachine } from "nornic-replication";
 *
 * const machine = defineStateMachine({
 *   initial: () => ({ total: 0 }),
 *   apply: (state, amount: number) => (state.total += amount),
 * });
 * const node = await openStateMachine(machine, { env: process.env });
 * await node.ready();
 * await node.apply(5, { requestId: "deposit-1" });
 * console.log(await node.read((state) => state.total));
 * await node.close();
 * ```
 */
export function openStateMachine<State extends object, Command, Result, Snapshot>(
  definition: StateMachineDefinition<State, Command, Result, Snapshot, CommandContext>,
  source?: NodeSource,
  more?: OpenOptions,
): Promise<ApplicationHandle<State, Command, Result>>;
export async function openStateMachine<State extends object, Command, Result, Snapshot>(
  members: StateMachineDefinition<State, Command, Result, Snapshot>,
  source?: NodeSource,
  more?: OpenOptions,
): Promise<ApplicationHandle<State, Command, Result>> {
  const definition = defineStateMachine(members);
  const options = readArguments(source, more, {});
  const config = toConfig(options, DEFINED_KIND);
  const sources = digestOfProcess(config.cluster.releaseId !== undefined);
  return openNode(config, options, (system, onClosed) =>
    openStateMachineOn(system, definition, config, { ...options, sources, onClosed }),
  );
}

/**
 * Like `openStateMachine`, with an injected clock, file system and network, which may be simulated.
 */
export async function openStateMachineOn<State extends object, Command, Result, Snapshot>(
  system: NodeSystem,
  definition: StateMachineDefinition<State, Command, Result, Snapshot>,
  config: Config,
  options: CreateReplicatorOptions & {
    readonly logger: Logger;
    /** By default, the node shares its program with the others, as in a simulation. */
    readonly sources?: SourceDigest;
    readonly onClosed?: () => void;
  },
): Promise<ApplicationHandle<State, Command, Result>> {
  const { logger, sources = { hash: "" }, onClosed } = options;
  checkStateKind(config, DEFINED_KIND, system.fileSystem);
  const store = await SnapshotStore.open({
    fileSystem: system.fileSystem,
    logger,
    directory: snapshotDirectory(config),
    // Snapshots may use half of the free space that is reserved on the disk, because saving one
    // lets a node that is low on space compact its log.
    reserveBytes: config.diskReserveBytes / 2,
  });
  let member: Replicator | undefined;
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
      const { nodeId = "", peers = [] } = (await member?.health()) ?? {};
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
  const codeId = codeIdOf(definition, sources, config.cluster.releaseId);
  if (codeId.startsWith(UNPROVEN)) {
    const text = `[replication] This release has no identity, because ${sources.gap}. After a crash at a command that throws, the cluster waits for an operator`;
    const hint = "give each release its own NORNICDB_CLUSTER_RELEASE_ID";
    logger.log("info", "release_unidentified", text, { hint });
  }
  const all = { ...options, limits, kind: { ...DEFINED_KIND, codeId } };
  return withReplica(system, config, machine, all, async ({ replicator, start }) => {
    member = replicator;
    await start();
    const firstVersion = new FirstVersion(
      () => machine.format(),
      (timeoutMs) =>
        settleVersion(replicator, system, {
          timeoutMs: timeoutMs || config.logKeeping.commitTimeoutMs,
        }),
    );
    return new StateMachineNode(machine, firstVersion, { ...system, replicator, logger });
  });
}
