import { type MultiRegionSettings, openMultiRegion } from "../replication/multi-region/index.js";
import type { LogStore, StateMachine } from "../replication/ports/index.js";
import { openRaft } from "../replication/raft/index.js";
import type { FormatLevelCache } from "../replication/upgrade/index.js";
import type { Logger, Metrics } from "../runtime/index.js";
import { encodeRegionOperation, keysOfCommand } from "../storage/index.js";
import type { ClusterLinks } from "./cluster-links.js";
import { type NodeSetup, nameAbroad, type RaftSetup } from "./node-setup.js";
import type { NodeSystem } from "./node-system.js";

export interface OpenRaftModeParts {
  readonly setup: NodeSetup;
  readonly stateMachine: StateMachine;
  readonly level: FormatLevelCache;
  readonly links: ClusterLinks;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly system: NodeSystem;
}

/** The mode takes ownership of the transport. */
export function openRaftMode(parts: OpenRaftModeParts, setup: RaftSetup, log: LogStore) {
  return openRaft(memberParts(parts, setup, log, {}));
}

/**
 * Opens a member of a region. The mode takes ownership of the local and the cross-region transport.
 */
export function openRegionMode(
  parts: OpenRaftModeParts,
  setup: RaftSetup,
  region: MultiRegionSettings,
  log: LogStore,
) {
  const { nodeId, clusterId } = parts.setup.identity;
  const links = parts.links.open({
    ...portsOf(parts),
    nodeId: nameAbroad(region, nodeId),
    clusterId,
    ...setup.port,
    format: parts.level,
    limits: FAR_DIAL_LIMITS,
  });
  return openMultiRegion({
    ...memberParts(parts, setup, log, FAR_ACCEPT_LIMITS),
    region,
    links,
    encode: encodeRegionOperation,
  });
}

function portsOf({ logger, metrics, system }: OpenRaftModeParts) {
  return { ...system, logger, metrics };
}

function memberParts(
  parts: OpenRaftModeParts,
  { settings, port }: RaftSetup,
  log: LogStore,
  accept: Partial<typeof FAR_ACCEPT_LIMITS>,
) {
  const { nodeId, clusterId, diskId } = parts.setup.identity;
  const ports = portsOf(parts);
  const transport = parts.links.open({
    ...ports,
    nodeId,
    clusterId,
    ...port,
    format: parts.level,
    limits: { ...dialLimits(settings.electionTimeoutMs), ...accept },
  });
  return {
    ...ports,
    nodeId,
    diskId,
    settings,
    directory: parts.setup.directory,
    log,
    stateMachine: parts.stateMachine,
    level: parts.level,
    transport,
    keysOf: keysOfCommand,
  };
}

const REDIAL_MS_MIN = 50;
const HANDSHAKE_MS_MIN = 1_000;

/**
 * A restarted member must be reconnected well within an election timeout: if another member is
 * down, the leader would otherwise lose its quorum and step down.
 */
function dialLimits(electionTimeoutMs: number) {
  return {
    backoffMinMs: REDIAL_MS_MIN,
    backoffMaxMs: Math.max(REDIAL_MS_MIN, Math.floor(electionTimeoutMs / 4)),
    handshakeTimeoutMs: Math.max(HANDSHAKE_MS_MIN, 2 * electionTimeoutMs),
  };
}

/** Cross-region latency may be 2.5 s each way. The handshake needs two round trips, a ping one. */
const FAR_GREETING_MS = 15_000;
const FAR_PING_MS = 5_000;
/**
 * One round trip plus margin. TCP retransmits a lost SYN with growing delays, so a new attempt is
 * faster.
 */
const FAR_CONNECT_MS = 6_000;
const FAR_REDIAL_MS_MAX = 500;

const FAR_DIAL_LIMITS = {
  backoffMinMs: REDIAL_MS_MIN,
  backoffMaxMs: FAR_REDIAL_MS_MAX,
  connectTimeoutMs: FAR_CONNECT_MS,
  handshakeTimeoutMs: FAR_GREETING_MS,
  pingIntervalMs: FAR_PING_MS,
};

const FAR_ACCEPT_LIMITS = {
  acceptTimeoutMs: FAR_GREETING_MS,
  acceptPingIntervalMs: FAR_PING_MS,
};
