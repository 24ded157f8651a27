import { storedKind } from "../../data-dir/stored-kinds.ts";
import type { NodeHistory } from "../../replication/history/index.ts";
import type { ReplicationLimits } from "../../replication/limits.ts";
import type { LogStore, PeerGate, StateMachine } from "../../replication/ports/index.ts";
import type { SalvageRules } from "../../replication/salvage/salvage-rules.ts";
import type { SetAside } from "../../replication/set-aside/index.ts";
import type { SkipList } from "../../replication/skip/skip-list.ts";
import type { FormatLevelCache } from "../../replication/upgrade/index.ts";
import type { EvidenceDeps } from "../../replication/verification/evidence.ts";
import type { AbortView } from "../../replication/verification/replica.ts";
import type { Logger, Metrics } from "../../runtime/index.ts";
import type { ClusterTransport, TransportOptions } from "../../transport/index.ts";
import type { CommandRules } from "../kinds/command-rules.ts";
import type { KindTraits } from "../kinds/state-kind.ts";
import type { NodeSystem } from "../node-system.ts";
import type { ClusterTransports } from "./cluster-transports.ts";
import { findRejected } from "./find-rejected.ts";
import type { ClusterPort, NodeSetup } from "./node-setup.ts";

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
