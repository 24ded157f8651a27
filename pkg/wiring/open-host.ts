import { join } from "node:path";
import type { MessagePort } from "node:worker_threads";
import { type JsonValue, once } from "../base/index.ts";
import { holdsState } from "../data-dir/rejoin.ts";
import type { Overruling } from "../replication/abort/overruling.ts";
import { NodeHost } from "../replication/client/node-host.ts";
import { ApplyWatchdog } from "../replication/driver/apply-watchdog.ts";
import { HistoryGate, NodeHistory } from "../replication/history/index.ts";
import type {
  FromNode,
  GateHost,
  PeerCredentials,
  ReplicationLimits,
  ToNode,
} from "../replication/index.ts";
import type { Mode } from "../replication/mode/mode.ts";
import type { WaitingCalls } from "../replication/mode/tickets.ts";
import { OutcomeFiles } from "../replication/outcomes/outcome-files.ts";
import type { Entry, LogStore, StateMachine } from "../replication/ports/index.ts";
import type { Mode as ModeName } from "../replication/replicator.ts";
import { SetAside } from "../replication/set-aside/index.ts";
import { StandaloneMode } from "../replication/standalone/mode.ts";
import { FormatLevelCache } from "../replication/upgrade/index.ts";
import type { EvidenceDeps } from "../replication/verification/evidence.ts";
import { ReplaceableState } from "../replication/verification/replaceable-state.ts";
import type { Logger, Metrics } from "../runtime/index.ts";
import { LeaderClock } from "../state-machine/leader-clock.ts";
import { openSegmentedLog } from "../wal/index.ts";
import { type CommandRules, deleteRuleOf } from "./kinds/command-rules.ts";
import type { KindTraits } from "./kinds/state-kind.ts";
import { ClusterTransports } from "./modes/cluster-transports.ts";
import { checkModeChange } from "./modes/mode-change.ts";
import type { NodeSetup } from "./modes/node-setup.ts";
import { toRejoiningSetup } from "./modes/rejoining-setup.ts";
import type { NodeSystem } from "./node-system.ts";
import type { Skipping } from "./skip/open-skipping.ts";

export interface OpenHostDeps {
  readonly setup: NodeSetup;
  readonly kind: KindTraits;
  readonly rules: CommandRules | undefined;
  readonly gatePort?: MessagePort | undefined;
  readonly stateMachine: StateMachine;
  readonly limits: ReplicationLimits;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly system: NodeSystem;
  readonly readMetrics: () => Promise<JsonValue>;
  readonly deliver: (message: FromNode) => void;
}

/** A node of any mode that runs in this thread. */
export interface Host {
  start(): Promise<void>;
  onMessage(message: ToNode): void;
  /** For each entry, the id of the client's call that its apply acknowledges, or 0. */
  callsAcknowledgedBy(entries: readonly Entry[]): WaitingCalls | undefined;
}

type Tagged = { readonly kind: string };

export const loadHaMode = once(() => import("./modes/open-ha-mode.ts"));
export const loadBackup = once(() => import("./backup/prepare-archive.ts"));
export const loadSkipping = once(() => import("./skip/open-skipping.ts"));
export const loadRaftMode = once(() => import("./modes/open-raft-mode.ts"));

/**
 * Opens the log and the configured mode, importing only that mode's code. Rejects if either fails
 * to open.
 */
export async function openHost(deps: OpenHostDeps): Promise<Host> {
  const { kind, rules, logger } = deps;
  const { fileSystem } = deps.system;
  const log = await openLog(deps);
  let skipping: Skipping | undefined;
  try {
    const setup = await toRejoiningSetup(deps.setup, log.last.index === 0, { fileSystem, logger });
    checkModeChange(setup, log, fileSystem);
    if (kind.unsupported.skipEntry === undefined && setup.raft?.region === undefined)
      skipping = await (await loadSkipping()).openSkipping(deps, log);
    const watchdog = openWatchdog(deps, skipping);
    const watched = watchdog ?? skipping?.stateMachine ?? deps.stateMachine;
    const overruling = skipping?.aborting?.overruling;
    const setAside = openSetAside(deps, watched, overruling);
    const stateMachine = await withReplicas(deps, watched, log, setAside, overruling);
    const level = await FormatLevelCache.of(stateMachine);
    const links = new ClusterTransports(skipping?.member, skipping?.aborting?.member);
    const histories = openHistory(deps, log, level, skipping);
    const levelled = {
      ...deps,
      ...histories,
      evidence: await openEvidence(deps, histories.history, level),
      skips: skipping?.aborting ?? skipping?.member.skips,
      suspects: skipping?.failed,
      setup,
      setAside,
      aborting: skipping?.aborting,
      stateMachine,
      level,
      links,
    };
    const common = {
      ...levelled,
      log,
      watchdog,
      ...deps.system,
      logDirectory: setup.logDirectory,
      dataDirectory: fileSystem.exists(setup.dataDirectory) ? setup.dataDirectory : undefined,
      onlyDeletes: rules && deleteRuleOf(rules),
      protections: kind.protections,
      mayRefuseDeletes: kind.unsupported.lowDiskDeletes !== undefined,
      openGate: await prepareGate(levelled),
      openArchive: setup.backup && (await (await loadBackup()).prepareArchive(levelled, log)),
      renew: (proof: PeerCredentials) => links.renew(proof),
    };
    const { nodeId, clusterId } = setup.identity;
    const toHost: ToHost = (name, mode) => {
      skipping?.aborting?.member.bind(mode.abortHost(), histories.history);
      return new NodeHost({ ...common, identity: { mode: name, nodeId, clusterId }, mode });
    };
    if (setup.ha !== undefined) {
      const { openHaMode } = await loadHaMode();
      return toHost("ha_standby", await openHaMode(levelled, setup.ha, log));
    }
    if (setup.raft === undefined)
      return toHost("standalone", new StandaloneMode({ ...common, nodeId }));
    const { openRaftMode, openRegionMode } = await loadRaftMode();
    const { region, settings } = setup.raft;
    const name = settings.region === undefined ? "raft" : "multi_region";
    return region === undefined
      ? toHost(name, await openRaftMode(levelled, setup.raft, log))
      : toHost("multi_region", await openRegionMode(levelled, setup.raft, region, log));
  } catch (error) {
    skipping?.progress.close();
    await log.close();
    throw error;
  }
}

type ToHost = <S, I extends Tagged, E extends Tagged>(name: ModeName, mode: Mode<S, I, E>) => Host;

/** The leader's clock if the state machine takes its time from it; otherwise the gate of the rules. */
async function prepareGate(deps: OpenHostDeps & { readonly level: FormatLevelCache }) {
  const { stateMachine, rules, system, logger, limits, level, gatePort: port } = deps;
  const lastTimestampMs = () => stateMachine.lastTimestampMs?.();
  const startMs = await lastTimestampMs();
  const { clock } = system;
  const openGate = rules?.openGate;
  if (startMs === undefined) return openGate && ((host: GateHost) => openGate(host, clock));
  return (host: GateHost) => {
    const inner = new LeaderClock(host, { clock, logger, startMs, lastTimestampMs });
    if (port === undefined || rules?.openWriterGate === undefined) return inner;
    return rules.openWriterGate(host, { ...system, ...limits, logger, level, port, inner });
  };
}

function openLog({ setup, limits, system, logger, metrics }: OpenHostDeps): Promise<LogStore> {
  const { fileSystem, clock } = system;
  return openSegmentedLog({
    directory: setup.logDirectory,
    fileSystem,
    logger,
    metrics,
    clusterId: setup.identity.clusterId,
    segmentBytesMax: system.hooks?.segmentBytesMax,
    segmentEntriesMax: limits.segmentEntries,
    clock,
  });
}

/** @returns undefined if the state machine records no outcomes */
async function openEvidence(
  { setup, system, stateMachine }: OpenHostDeps,
  history: NodeHistory,
  level: FormatLevelCache,
): Promise<EvidenceDeps | undefined> {
  const files = new OutcomeFiles(system.fileSystem, setup.directory);
  if (!files.exists()) return undefined;
  const startIndex = (await stateMachine.getWALPosition()).index;
  return { files, nodeId: setup.identity.nodeId, history, level, startIndex };
}

function openSetAside(
  { setup, kind, limits, system, logger }: OpenHostDeps,
  stateMachine: StateMachine,
  overruling: Overruling | undefined,
): SetAside {
  const { directory, dataDirectory, identity } = setup;
  // An application that opens its own state machine need not have a data directory.
  const directories = { dataDir: dataDirectory, replicationDir: directory };
  const dataDir = holdsState(directories, system.fileSystem) ? dataDirectory : directory;
  return new SetAside({
    ...system,
    directories: { dataDir, replicationDir: directory },
    origin: {
      clusterId: identity.clusterId,
      nodeId: identity.nodeId,
      storage: kind.snapshotFormat,
    },
    stateMachine,
    isOnlyBehind: () => overruling?.isBehind === true,
    storeFile: kind.storeFile && join(dataDir, kind.storeFile),
    bytesMax: setup.setAsideBytesMax,
    reserveBytes: limits.freeBytesMin,
    logger,
  });
}

function openHistory(
  { setup, system, logger }: OpenHostDeps,
  log: LogStore,
  level: FormatLevelCache,
  skipping: Skipping | undefined,
) {
  const { directory, identity } = setup;
  const history = new NodeHistory({
    ...system,
    directory,
    nodeId: identity.nodeId,
    log,
    level,
    logger,
    onTimeline: (id) => skipping?.aborting?.member.evidence.onTimeline(id),
  });
  const salvages = setup.ha !== undefined;
  const historyGate = new HistoryGate({ history, log, salvages, clock: system.clock, logger });
  return { history, historyGate };
}

function openWatchdog(
  { stateMachine, limits, system, logger }: OpenHostDeps,
  skipping: Skipping | undefined,
) {
  const timeoutMs = limits.applyTimeoutMs;
  if (timeoutMs === 0) return undefined;
  const onStall = () => skipping?.stateMachine.onStall();
  return new ApplyWatchdog(skipping?.stateMachine ?? stateMachine, {
    ...system,
    logger,
    timeoutMs,
    onStall,
  });
}

/**
 * In a replicated mode, wraps the state machine so that a peer's snapshot can replace lost state. A
 * standalone node has no peer, so its state machine is returned unchanged.
 */
async function withReplicas(
  { setup, logger }: OpenHostDeps,
  stateMachine: StateMachine,
  log: LogStore,
  setAside: SetAside,
  overruling: Overruling | undefined,
): Promise<StateMachine> {
  if (setup.raft === undefined && setup.ha === undefined) return stateMachine;
  return ReplaceableState.open(stateMachine, log.base, logger, setAside, overruling);
}
