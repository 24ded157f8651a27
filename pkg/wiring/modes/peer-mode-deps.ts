import { storedKind } from "../../data-dir/stored-kinds.js";
import type { NodeHistory } from "../../replication/history/index.js";
import type { ReplicationLimits } from "../../replication/limits.js";
import type { LogStore, PeerGate, StateMachine } from "../../replication/ports/index.js";
import type { SalvageRules } from "../../replication/salvage/salvage-rules.js";
import type { SetAside } from "../../replication/set-aside/index.js";
import type { SkipList } from "../../replication/skip/skip-list.js";
import type { FormatLevelCache } from "../../replication/upgrade/index.js";
import type { EvidenceDeps } from "../../replication/verification/evidence.js";
import type { AbortView } from "../../replication/verification/replica.js";
import type { Logger, Metrics } from "../../runtime/index.js";
import type { ClusterTransport, TransportOptions } from "../../transport/index.js";
import type { CommandRules } from "../kinds/command-rules.js";
import type { KindTraits } from "../kinds/state-kind.js";
import type { NodeSystem } from "../node-system.js";
import type { ClusterTransports } from "./cluster-transports.js";
import { findRejected } from "./find-rejected.js";
import type { ClusterPort, NodeSetup } from "./node-setup.js";

export interface OpenModeDeps {
  readonly setup: NodeSetup;
  readonly limits: ReplicationLimits;
  readonly kind: KindTraits;
  readonly stateMachine: StateMachine;
  readonly setAside: SetAside;
  readonly aborting?: AbortView | undefined;
  readonly evidence?: EvidenceDeps | undefined;
  readonly skips?: Pick<SkipList, "filter"> | undefined;
  readonly level: FormatLevelCache;
  readonly history: Pick<NodeHistory, "isSharedWith">;
  readonly historyGate: PeerGate;
  readonly rules: CommandRules | undefined;
  readonly links: ClusterTransports;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly system: NodeSystem;
}

/** The dependencies that every mode with peers takes. */
export function peerDepsOf(deps: OpenModeDeps, log: LogStore) {
  const { setup, system, stateMachine, setAside, aborting, evidence, level, logger, metrics } =
    deps;
  const { nodeId, clusterId, diskId } = setup.identity;
  const { directory, dataDirectory, sharedSettings } = setup;
  const reserveBytes = deps.limits.freeBytesMin;
  const ofNode = {
    nodeId,
    clusterId,
    diskId,
    directory,
    dataDirectory,
    reserveBytes,
    stalenessMsMax: deps.limits.stalenessMsMax,
    sharedSettings,
    salvageRules: salvageRulesOf(deps),
  };
  const ofState = { stateMachine, setAside, aborting, evidence, level };
  return { ...system, ...ofNode, ...ofState, log, logger, metrics };
}

function salvageRulesOf({ kind, rules, evidence, skips, history }: OpenModeDeps): SalvageRules {
  return {
    guards: rules?.guards,
    toSql: rules?.commandToSql,
    replayHazard: kind.unsupported.salvageReplay,
    isShared: (entry, epoch) => history.isSharedWith(epoch, entry),
    findRejected: (entries) =>
      findRejected(entries, skips?.filter(entries) ?? entries, evidence?.files),
  };
}

/** Opens a transport that announces this node's identity, format level and kind of state. */
export function openTransport(
  { setup, system, links, level, logger, metrics }: OpenModeDeps,
  options: ClusterPort & Partial<TransportOptions>,
): ClusterTransport {
  const { nodeId, clusterId, state } = setup.identity;
  const name = setup.stateName ?? state;
  const describe = (kind: string): string => storedKind(kind).description;
  const kind = name === undefined ? undefined : { name, describe };
  const announced = { nodeId, clusterId, format: level, kind };
  return links.open({ ...system, logger, metrics, ...announced, ...options });
}
