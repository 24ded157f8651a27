import { type NodeId, parseNodeId } from "../../base/index.ts";
import { formatHostPort } from "../../config/address.ts";
import type { Config } from "../../config/index.ts";
import type { StoredIdentity } from "../../data-dir/identity.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { HaSettings } from "../../replication/ha-standby/index.ts";
import { arbiterSettings } from "./arbiter-settings.ts";
import { commonSetup, type NodeSetup, toPeer, toPort } from "./node-setup.ts";

/** @throws ReplicationError `INVALID` for unreadable files or invalid node names */
export function toHaSetup(config: Config, identity: StoredIdentity): NodeSetup {
  const { reconnectIntervalMs: minMs, maxReconnectBackoffMs: maxMs } = config.ha;
  const port = toPort(config);
  // Peers that run NornicDB, the original implementation, neither authenticate nor send a node id,
  // so they are allowed only if the port requires no authentication.
  const isOpen = port.secret === undefined && port.tls === undefined;
  return {
    ...commonSetup(config, identity),
    ha: {
      settings: { ...haSettings(config, identity), open: isOpen && config.ha.peer !== null },
      port,
      arbiter: arbiterSettings(config, identity.clusterId),
      dial: { minMs, maxMs },
    },
  };
}

function haSettings(config: Config, identity: StoredIdentity): HaSettings {
  const { ha, cluster, logKeeping } = config;
  return {
    ...pairMembers(config, identity.nodeId),
    startsAsPrimary: ha.role === "primary",
    arbiter: ha.arbiter,
    policy: ha.partitionPolicy,
    syncMode: ha.syncMode,
    fallbackMs: ha.syncFallback.kind === "refuse" ? null : ha.syncFallback.afterMs,
    autoFailover: ha.autoFailover,
    heartbeatMs: ha.heartbeatMs,
    failoverTimeoutMs: ha.failoverTimeoutMs,
    contactTimeoutMs: ha.contactTimeoutMs,
    leaseTtlMs: ha.leaseTtlMs,
    batchEntriesMax: ha.walBatchEntries,
    batchTimeoutMs: ha.walBatchTimeoutMs,
    retryMs: logKeeping.commitTimeoutMs,
    verifyIntervalMs: cluster.verifyIntervalMs,
    verifySampleRatio: cluster.verifySampleRatio,
  };
}

/**
 * Returns the ids and addresses of this node and its peers in primary/standby mode. The `peer_addr`
 * setting gives only the peer's address, so both ids are then derived from the addresses.
 */
function pairMembers({ ha, cluster }: Config, nodeId: NodeId) {
  const address = formatHostPort(cluster.advertise);
  if (ha.peer !== null) {
    const peer = formatHostPort(ha.peer);
    return {
      own: { id: nameOf(address), address },
      peers: [{ id: nameOf(peer), address: peer }],
      named: false,
    };
  }
  const peers = ha.peers
    .filter((peer) => peer.id !== nodeId)
    .map((peer) => toPeer(peer, "NORNICDB_CLUSTER_HA_PEERS"));
  return { own: { id: nodeId, address }, peers, named: true };
}

/** Converts `127.0.0.1:7688` to `127.0.0.1_7688`; undefined if that is too long for a node id. */
export function addressAsName(address: string): NodeId | undefined {
  return parseNodeId(address.replace(/[^A-Za-z0-9.-]/g, "_"));
}

function nameOf(address: string): NodeId {
  const id = addressAsName(address);
  if (id !== undefined) return id;
  throw new ReplicationError("INVALID", `${address} is too long to serve as a node id`, {
    field: "NORNICDB_CLUSTER_HA_PEER_ADDR",
    hint: "use NORNICDB_CLUSTER_HA_PEERS, which assigns node ids",
  });
}
