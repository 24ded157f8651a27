import { readFileSync } from "node:fs";
import { type NodeId, parseNodeId, parseRegionId, type RegionId } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import { formatHostPort } from "../../config/address.ts";
import { isActiveActive } from "../../config/config.ts";
import type { Config, Secret } from "../../config/index.ts";
import type { StoredIdentity } from "../../data-dir/identity.ts";
import { walDirectory } from "../../data-dir/layout.ts";
import type { ArbiterSettings } from "../../replication/arbiter/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { HaSettings } from "../../replication/ha-standby/index.ts";
import type { PeerCredentials } from "../../replication/index.ts";
import type { MultiRegionSettings } from "../../replication/multi-region/index.ts";
import type { SettingValues } from "../../replication/peers/shared-settings.ts";
import type { RaftSettings } from "../../replication/raft/index.ts";
import type { Address, TlsOptions } from "../../runtime/index.ts";
import { type BackupSetup, toBackupSetup } from "../backup/backup-setup.ts";
import { sharedSettingsOf } from "./shared-settings.ts";

/** The cluster listen address and the credentials that authenticate peers. */
export interface ClusterPort extends PeerCredentials {
  readonly listen: Address;
  readonly advertisedHost?: string | undefined;
  readonly insecure: boolean;
  readonly ownerOnly?: boolean | undefined;
  /** A command that root runs also trusts the owner of this directory. */
  readonly dataDir?: string | undefined;
}

/** The setup of a node in primary/standby mode. */
export interface HaSetup {
  readonly settings: HaSettings;
  readonly port: ClusterPort;
  readonly arbiter: ArbiterSettings;
  /** Initial and maximum reconnect backoff. */
  readonly dial: { readonly minMs: number; readonly maxMs: number };
}

export interface RaftSetup {
  readonly settings: RaftSettings;
  readonly port: ClusterPort;
  /** The cross-region replication settings. Set only in an active-active region. */
  readonly region?: MultiRegionSettings | undefined;
}

/** Everything needed to build a node, as plain data that can be sent to a worker thread. */
export interface NodeSetup {
  readonly identity: StoredIdentity;
  /** The kind of state that this node announces to its peers. Defaults to `identity.state`. */
  readonly stateName?: string | undefined;
  /** The replication directory. */
  readonly directory: string;
  readonly logDirectory: string;
  /** Directory of the state machine's files. */
  readonly dataDirectory: string;
  readonly setAsideBytesMax: number | undefined;
  readonly sharedSettings?: SettingValues | undefined;
  /** The Raft setup. Set only for a Raft member; a standalone node has neither `raft` nor `ha`. */
  readonly raft?: RaftSetup | undefined;
  /** The primary/standby setup. Set only in mode `ha_standby`. */
  readonly ha?: HaSetup | undefined;
  /** Set only if continuous backup is configured. */
  readonly backup?: BackupSetup | undefined;
  /** The application has a metrics registry in another thread. */
  readonly forwardsMetrics?: boolean | undefined;
}

/**
 * Builds the setup of a standalone node or a Raft member from the configuration.
 * @param resolves - whether the storage has an application-defined conflict resolver
 * @throws ReplicationError `INVALID` if a configured file is unreadable
 */
export function toNodeSetup(config: Config, identity: StoredIdentity, resolves = false): NodeSetup {
  const common = commonSetup(config, identity, resolves);
  if (config.mode === "standalone") return common;
  const raft = { settings: raftSettings(config, identity), port: toPort(config) };
  if (!isActiveActive(config)) return { ...common, raft };
  const region = regionSettings(config);
  if (!resolves) return { ...common, raft: { ...raft, region } };
  return { ...common, raft: { ...raft, region: { ...region, strategy: "resolver" } } };
}

export function commonSetup(config: Config, identity: StoredIdentity, resolves = false): NodeSetup {
  const directory = config.cluster.dataDir;
  return {
    identity,
    directory,
    logDirectory: walDirectory({ replicationDir: directory }),
    dataDirectory: config.dataDir,
    setAsideBytesMax: config.setAsideMaxBytes,
    sharedSettings: sharedSettingsOf(config, resolves),
    backup: toBackupSetup(config, identity),
  };
}

export function toPeer(peer: Config["raft"]["peers"][number], field: string) {
  const id = parseNodeId(peer.id);
  if (id !== undefined) return { id, address: formatHostPort(peer) };
  throw new ReplicationError("INVALID", `${peer.id} is not a valid node id`, { field });
}

function regionSettings({ region }: Config): MultiRegionSettings {
  const remotes = region.remotes.map((remote) => ({
    region: toRegion(remote.id, "NORNICDB_CLUSTER_REMOTE_REGIONS"),
    address: formatHostPort(remote),
  }));
  return {
    self: toRegion(region.id ?? "", "NORNICDB_CLUSTER_REGION_ID"),
    remotes,
    mode: region.mode,
    batchChanges: region.batchSize,
    batchMs: region.batchTimeoutMs,
    strategy: region.conflictStrategy,
    driftMsMax: region.clockDriftMs,
    tombstoneMs: region.tombstoneMs,
    keptChangesMax: region.keptChangesMax,
  };
}

/**
 * WI-7: qualifies the node id with its region. Nodes of different regions may share an id, and
 * their connections must not displace each other.
 * @throws ReplicationError `INVALID` if the result is too long for a node id
 */
export function crossRegionNodeId(
  { self }: Pick<MultiRegionSettings, "self">,
  nodeId: NodeId,
): NodeId {
  const name = parseNodeId(`${self}.${nodeId}`);
  if (name !== undefined) return name;
  throw new ReplicationError("INVALID", `${self}.${nodeId} is too long for a node id`, {
    field: "NORNICDB_CLUSTER_REGION_ID",
  });
}

function toRegion(name: string, field: string): RegionId {
  const region = parseRegionId(name);
  if (region !== undefined) return region;
  throw new ReplicationError("INVALID", `${JSON.stringify(name)} is not a valid region name`, {
    field,
  });
}

/** The nodes of the other regions, if they belong to this node's Raft group. */
export function remoteMembers({
  primary,
  remotes,
}: Config["region"]): NonNullable<RaftSettings["remotes"]> {
  if (primary === undefined) return [];
  return remotes.map((remote) => ({ region: remote.id, address: formatHostPort(remote) }));
}

function raftSettings({ raft, cluster, logKeeping, region }: Config, identity: StoredIdentity) {
  const address = formatHostPort(cluster.advertise);
  const others = raft.peers.filter((peer) => peer.id !== identity.nodeId);
  const initialVoters = [
    { id: identity.nodeId, address },
    ...others.map((peer) => toPeer(peer, "NORNICDB_CLUSTER_RAFT_PEERS")),
  ];
  return {
    bootstrap: raft.bootstrap,
    join: raft.join?.map(formatHostPort),
    initialVoters,
    address,
    electionTimeoutMs: raft.electionTimeoutMs,
    heartbeatMs: raft.heartbeatMs,
    earlyElection: raft.earlyElection,
    leaderLeaseMs: raft.leaderLeaseMs,
    inflightMessagesMax: raft.maxInflight,
    appendEntriesMax: Number.isFinite(raft.maxAppendEntries) ? raft.maxAppendEntries : undefined,
    learner: raft.learner,
    ...(region.primary !== undefined && {
      region: toRegion(region.id ?? "", "NORNICDB_CLUSTER_REGION_ID"),
      remotes: remoteMembers(region),
    }),
    retryMs: logKeeping.commitTimeoutMs,
    verifyIntervalMs: cluster.verifyIntervalMs,
    verifySampleRatio: cluster.verifySampleRatio,
  };
}

/** @throws ReplicationError `INVALID` if a configured file is unreadable */
export function toPort(config: Config): ClusterPort {
  const { cluster, tls } = config;
  const credentials = toPeerCredentials(config);
  const isAuthenticated = credentials.secret !== undefined || tls.enabled;
  // Validation has already rejected an unauthenticated port on a non-loopback address.
  return {
    ...credentials,
    listen: cluster.bind,
    advertisedHost: cluster.advertise.host,
    insecure: cluster.insecure || !isAuthenticated,
    ownerOnly: !cluster.insecure,
    dataDir: config.dataDir,
  };
}

/**
 * Reads the current cluster secrets and certificates.
 * @throws ReplicationError `INVALID` if a configured file is unreadable
 */
export function toPeerCredentials({ cluster, tls }: Config): PeerCredentials {
  const { secret, secretFile, previousSecret, previousSecretFile } = cluster;
  return {
    secret: toSecret(secret, secretFile, "NORNICDB_CLUSTER_SECRET_FILE"),
    previousSecret: toSecret(
      previousSecret,
      previousSecretFile,
      "NORNICDB_CLUSTER_PREVIOUS_SECRET_FILE",
    ),
    tls: tls.enabled ? toTls(tls) : undefined,
  };
}

function toSecret(given: Secret | null, file: string | null, field: string) {
  const text = file === null ? given?.reveal() : read(file, field).trim();
  return text === undefined ? undefined : new Uint8Array(Buffer.from(text, "utf8"));
}

function toTls(tls: Config["tls"]): TlsOptions {
  return {
    certificate: read(tls.certFile ?? "", "NORNICDB_CLUSTER_TLS_CERT_FILE"),
    key: read(tls.keyFile ?? "", "NORNICDB_CLUSTER_TLS_KEY_FILE"),
    authority: tls.caFile === null ? "" : read(tls.caFile, "NORNICDB_CLUSTER_TLS_CA_FILE"),
    verifyPeer: tls.verifyClient && !tls.insecureSkipVerify,
    serverName: tls.serverName ?? undefined,
    minVersion: tls.minVersion === "1.3" ? "TLSv1.3" : "TLSv1.2",
    cipherSuites: tls.cipherSuites.length === 0 ? undefined : tls.cipherSuites.join(":"),
  };
}

function read(path: string, field: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (cause) {
    const reason = messageOf(cause);
    throw new ReplicationError(
      "INVALID",
      `${field} cannot be read: ${reason}`,
      { field },
      { cause },
    );
  }
}
