import { invariant } from "../../base/index.js";
import { renewDiskId } from "../../data-dir/identity.js";
import { type MultiRegionSettings, openMultiRegion } from "../../replication/multi-region/index.js";
import type { LogStore, PeerGate, StateMachine } from "../../replication/ports/index.js";
import { openRaft } from "../../replication/raft/index.js";
import type { SetAside } from "../../replication/set-aside/index.js";
import type { FormatLevelCache } from "../../replication/upgrade/index.js";
import type { EvidenceDeps } from "../../replication/verification/evidence.js";
import type { Logger, Metrics } from "../../runtime/index.js";
import type { CommandRules } from "../kinds/command-rules.js";
import type { NodeSystem } from "../node-system.js";
import type { ClusterTransports } from "./cluster-transports.js";
import { crossRegionNodeId, type NodeSetup, type RaftSetup } from "./node-setup.js";

export interface OpenRaftModeDeps {
  readonly setup: NodeSetup;
  readonly stateMachine: StateMachine;
  readonly setAside: SetAside;
  readonly evidence?: EvidenceDeps | undefined;
  readonly level: FormatLevelCache;
  readonly historyGate: PeerGate;
  readonly rules: CommandRules | undefined;
  readonly links: ClusterTransports;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly system: NodeSystem;
}

/** Opens replication for a Raft member. The result takes ownership of the transport. */
export function openRaftMode(deps: OpenRaftModeDeps, setup: RaftSetup, log: LogStore) {
  return openRaft(memberDeps(deps, setup, log, {}));
}

/**
 * Opens replication for a member of one region's Raft group in a multi-region cluster. The result
 * takes ownership of two transports: one within the region and one between regions.
 */
export function openRegionMode(
  deps: OpenRaftModeDeps,
  setup: RaftSetup,
  region: MultiRegionSettings,
  log: LogStore,
) {
  invariant(
    deps.rules?.encodeRegionOperation !== undefined,
    "only the built-in store runs in a region",
  );
  const { nodeId, clusterId } = deps.setup.identity;
  const links = deps.links.open({
    ...portsOf(deps),
    nodeId: crossRegionNodeId(region, nodeId),
    clusterId,
    ...setup.port,
    format: deps.level,
    limits: REGION_DIAL_LIMITS,
  });
  return openMultiRegion({
    ...memberDeps(deps, setup, log, REGION_ACCEPT_LIMITS),
    region,
    links,
    encode: deps.rules.encodeRegionOperation,
  });
}

function portsOf({ logger, metrics, system }: OpenRaftModeDeps) {
  return { ...system, logger, metrics };
}

function memberDeps(
  deps: OpenRaftModeDeps,
  { settings, port }: RaftSetup,
  log: LogStore,
  accept: Partial<typeof REGION_ACCEPT_LIMITS>,
) {
  const { nodeId, clusterId, diskId } = deps.setup.identity;
  const ports = portsOf(deps);
  const transport = deps.links.open({
    ...ports,
    nodeId,
    clusterId,
    ...port,
    format: deps.level,
    gate: deps.historyGate,
    limits: { ...dialLimits(settings.electionTimeoutMs), ...accept },
  });
  return {
    ...ports,
    nodeId,
    diskId,
    renewDiskId: () => renewDiskId(deps.setup.identity, deps.setup.directory, deps.system),
    settings,
    directory: deps.setup.directory,
    setAside: deps.setAside,
    evidence: deps.evidence,
    log,
    stateMachine: deps.stateMachine,
    level: deps.level,
    transport,
    keysOf: deps.rules?.keysOf,
  };
}

const REDIAL_MS_MIN = 50;
const HANDSHAKE_MS_MIN = 1_000;

/**
 * Returns the reconnect backoff and handshake timeout. A restarted member must be reconnected well
 * within an election timeout: if another member is down, the leader would otherwise lose its quorum
 * and step down.
 */
function dialLimits(electionTimeoutMs: number) {
  return {
    backoffMinMs: REDIAL_MS_MIN,
    backoffMaxMs: Math.max(REDIAL_MS_MIN, Math.floor(electionTimeoutMs / 4)),
    handshakeTimeoutMs: Math.max(HANDSHAKE_MS_MIN, 2 * electionTimeoutMs),
  };
}

/**
 * Handshake timeout and ping interval between regions, sized for a latency of 2.5 s each way. The
 * handshake needs two round trips, and a ping needs one.
 */
const REGION_HANDSHAKE_MS = 15_000;
const REGION_PING_MS = 5_000;
/**
 * Cross-region connect timeout: one round trip plus margin. TCP retransmits a lost SYN with growing
 * delays, so a new attempt is faster than waiting longer.
 */
const REGION_CONNECT_MS = 6_000;
const REGION_REDIAL_MS_MAX = 500;

const REGION_DIAL_LIMITS = {
  backoffMinMs: REDIAL_MS_MIN,
  backoffMaxMs: REGION_REDIAL_MS_MAX,
  connectTimeoutMs: REGION_CONNECT_MS,
  handshakeTimeoutMs: REGION_HANDSHAKE_MS,
  pingIntervalMs: REGION_PING_MS,
};

const REGION_ACCEPT_LIMITS = {
  acceptTimeoutMs: REGION_HANDSHAKE_MS,
  acceptPingIntervalMs: REGION_PING_MS,
};
