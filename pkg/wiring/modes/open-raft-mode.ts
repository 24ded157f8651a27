import { invariant } from "../../base/index.ts";
import { renewDiskId } from "../../data-dir/identity.ts";
import { handshakeRehearsal } from "../../replication/health/handshake-rehearsal.ts";
import { type MultiRegionSettings, openMultiRegion } from "../../replication/multi-region/index.ts";
import type { LogStore } from "../../replication/ports/index.ts";
import { openRaft } from "../../replication/raft/index.ts";
import { confirmRecovery } from "./confirm-recovery.ts";
import { crossRegionNodeId, type RaftSetup } from "./node-setup.ts";
import { type OpenModeDeps, openTransport, peerDepsOf } from "./peer-mode-deps.ts";

/** Opens replication for a Raft member. The result takes ownership of the transport. */
export async function openRaftMode(deps: OpenModeDeps, setup: RaftSetup, log: LogStore) {
  await confirmRecovery(deps, setup, log);
  const mode = await openRaft(memberDeps(deps, setup, log, {}));
  deps.system.hooks?.onRaftOpened?.(mode);
  return mode;
}

/**
 * Opens replication for a member of one region's Raft group in a multi-region cluster. The result
 * takes ownership of two transports: one within the region and one between regions.
 */
export async function openRegionMode(
  deps: OpenModeDeps,
  setup: RaftSetup,
  region: MultiRegionSettings,
  log: LogStore,
) {
  invariant(
    deps.rules?.encodeRegionOperation !== undefined,
    "only the built-in store runs in a region",
  );
  await confirmRecovery(deps, setup, log);
  const links = openTransport(deps, {
    ...setup.port,
    nodeId: crossRegionNodeId(region, deps.setup.identity.nodeId),
    limits: REGION_DIAL_LIMITS,
  });
  const rehearsals = [...new Set(region.remotes.map((remote) => remote.region))].map((name) => {
    const addresses = region.remotes.flatMap((one) => (one.region === name ? one.address : []));
    return handshakeRehearsal(links, "region", name, addresses);
  });
  return openMultiRegion({
    ...memberDeps(deps, setup, log, REGION_ACCEPT_LIMITS),
    region,
    links,
    rehearsals,
    encode: deps.rules.encodeRegionOperation,
  });
}

function memberDeps(
  deps: OpenModeDeps,
  { settings, port }: RaftSetup,
  log: LogStore,
  accept: Partial<typeof REGION_ACCEPT_LIMITS>,
) {
  const transport = openTransport(deps, {
    ...port,
    gate: deps.historyGate,
    limits: { ...dialLimits(settings.electionTimeoutMs), ...accept },
  });
  return {
    ...peerDepsOf(deps, log),
    probesMembers: true,
    renewDiskId: () => renewDiskId(deps.setup.identity, deps.setup.directory, deps.system),
    settings,
    transport: deps.system.hooks?.wrapTransport?.(transport) ?? transport,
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
