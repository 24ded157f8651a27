import type { Mode, ReadLevel } from "../replication/replicator.ts";
import type { HostPort, PeerAddress } from "./address.ts";
import type { Auth, SyncFallback } from "./kinds.ts";
import type { Secret } from "./secret.ts";
import type { Values } from "./settings.ts";

export interface EndpointConfig {
  readonly enabled: boolean;
  readonly address: HostPort;
  readonly advertise: HostPort | null;
}

export interface HttpConfig extends EndpointConfig {
  /** Whether browsers get the web console at `/`. */
  readonly console: boolean;
  /** Origins allowed by CORS. */
  readonly corsOrigins: readonly string[];
  /** Names accepted in the `Host` header. */
  readonly allowedHosts: readonly string[];
  /** Proxies whose `X-Forwarded-For` header is trusted. */
  readonly trustedProxies: readonly string[];
}

export interface BoltConfig extends EndpointConfig {
  readonly tlsLevel: "required" | "optional";
  readonly receiveTimeoutMs?: number | undefined;
}

/** TLS for the client listeners: HTTP, Bolt and SQL. */
export interface ClientTlsConfig {
  readonly enabled: boolean;
  readonly certFile: string | null;
  readonly keyFile: string | null;
  readonly minVersion: "1.2" | "1.3";
}

export interface ClusterConfig {
  readonly clusterId: string;
  readonly bind: HostPort;
  /**
   * The address that other nodes use to connect to this node. Never a wildcard address in a
   * clustered mode.
   */
  readonly advertise: HostPort;
  /** Directory of the replication log. */
  readonly dataDir: string;
  readonly secret: Secret | null;
  /**
   * File that contains the cluster secret, read at startup and on reload. Mutually exclusive with
   * `secret`.
   */
  readonly secretFile: string | null;
  /** The previous cluster secret, still accepted from peers during a rolling rotation. */
  readonly previousSecret: Secret | null;
  readonly previousSecretFile: string | null;
  readonly insecure: boolean;
  /**
   * Maximum replication lag, in entries, at which the node serves reads from its local replica
   * (consistency level `ONE`); null means unlimited.
   */
  readonly maxLagEntries: number | null;
  /** Maximum age of the data that those reads return; null means unlimited. */
  readonly maxStalenessMs?: number | null;
  readonly releaseId?: string | undefined;
  readonly verifyIntervalMs: number;
  readonly verifySampleRatio: number;
  /**
   * Time without state machine progress after which the node reports not ready. Null selects a
   * default that depends on the state machine.
   */
  readonly applyTimeoutMs: number | null;
  /** Whether storage and queries run in worker threads or in the calling thread. */
  readonly threads: "worker" | "single";
  /** True if replication runs in a worker thread instead of the calling thread. */
  readonly isReplicationApart: boolean;
  /**
   * How many replicas must have a write on disk before it is acknowledged. Defaults to the level
   * that the mode already guarantees: `ONE` in `ha_standby`, otherwise `QUORUM`.
   */
  readonly writeConsistency: NonNullable<Values["cluster.write_consistency"]>;
  readonly readConsistency: ReadLevel;
}

export interface RaftConfig {
  /** True for the values `true` and `once`. */
  readonly bootstrap: boolean;
  readonly join?: readonly HostPort[];
  readonly learner: boolean;
  readonly peers: readonly PeerAddress[];
  readonly electionTimeoutMs: number;
  readonly heartbeatMs: number;
  readonly leaderLeaseMs: number;
  readonly earlyElection?: boolean | undefined;
  /** Maximum entries per append request to a follower; Infinity if not configured. */
  readonly maxAppendEntries: number;
  readonly maxInflight: number;
}

/** Snapshot, log retention and commit settings that apply to every mode. */
export interface LogRetentionConfig {
  readonly snapshotIntervalMs: number;
  readonly snapshotThresholdEntries: number;
  readonly trailingEntries: number;
  readonly snapshotsRetained: number;
  /** Default timeout of a write. */
  readonly commitTimeoutMs: number;
}

export interface HaConfig {
  readonly role: "primary" | "standby" | null;
  readonly peer: HostPort | null;
  readonly peers: readonly PeerAddress[];
  readonly syncMode: "async" | "semi_sync" | "sync";
  readonly syncFallback: SyncFallback;
  readonly heartbeatMs: number;
  readonly failoverTimeoutMs: number;
  readonly contactTimeoutMs?: number | undefined;
  readonly autoFailover: boolean;
  readonly walBatchEntries: number;
  readonly walBatchTimeoutMs: number;
  readonly reconnectIntervalMs: number;
  readonly maxReconnectBackoffMs: number;
  readonly arbiter: "peer" | "witness" | "etcd";
  readonly arbiterAddresses: readonly HostPort[];
  readonly arbiterAuth: Auth;
  readonly leaseTtlMs: number;
  readonly partitionPolicy: "consistency" | "availability";
}

export interface RegionConfig {
  readonly id: string | null;
  /** Set if only one region commits writes: the region that bootstraps the cluster. */
  readonly primary?: string | undefined;
  readonly remotes: readonly PeerAddress[];
  readonly mode: "async" | "semi_sync";
  readonly batchSize: number;
  readonly batchTimeoutMs: number;
  readonly conflictStrategy: "last_write_wins" | "first_write_wins" | "manual";
  /**
   * Maximum changes retained for a remote region before replication to it is abandoned; 0 means
   * unlimited.
   */
  readonly keptChangesMax: number;
  readonly clockDriftMs: number;
  readonly tombstoneMs: number;
}

/** TLS between nodes. */
export interface TlsConfig {
  readonly enabled: boolean;
  readonly certFile: string | null;
  readonly keyFile: string | null;
  readonly caFile: string | null;
  readonly verifyClient: boolean;
  readonly insecureSkipVerify: boolean;
  readonly serverName: string | null;
  readonly minVersion: "1.2" | "1.3";
  readonly cipherSuites: readonly string[];
}

/** Continuous backup. `nornicctl` also reads backups with these keys and credentials. */
export interface BackupConfig {
  readonly url: string | null;
  readonly intervalMs: number;
  readonly snapshotIntervalMs: number;
  readonly retentionMs: number;
  readonly snapshotsMin: number;
  readonly appendOnly?: boolean | undefined;
  readonly restoreIfEmpty?: boolean | undefined;
  readonly logBytesMax: number;
  readonly encryptionKey: Secret | null;
  readonly encryptionKeyFile: string | null;
  readonly s3: {
    readonly endpoint: string | null;
    readonly region: string;
    readonly caFile?: string | null | undefined;
    readonly proxy?: Secret | null | undefined;
    readonly addressing?: "path" | "virtual" | undefined;
    readonly serverSideEncryption?: "AES256" | "aws:kms" | "aws:kms:dsse" | null | undefined;
    readonly kmsKeyId?: string | null | undefined;
    readonly retryTimeoutMs?: number | undefined;
    readonly accessKeyId: string | null;
    readonly accessKeyIdFile?: string | null | undefined;
    readonly secretAccessKey: Secret | null;
    readonly secretAccessKeyFile: string | null;
  };
}

/** The validated, frozen configuration of a node. Durations are in milliseconds. */
export interface Config {
  readonly mode: Mode;
  /**
   * Run as a witness: a failover arbiter that grants the primary's lease and stores no user data.
   */
  readonly witness: boolean;
  /** If null, an id is generated at first startup and stored in the data directory. */
  readonly nodeId: string | null;
  readonly dataDir: string;
  readonly lockTimeoutMs?: number | undefined;
  readonly diskReserveBytes: number;
  readonly changeHistoryBytes?: number | undefined;
  readonly setAsideMaxBytes?: number | undefined;
  /** The admin listener; absent unless `admin.addr` is set. */
  readonly admin?: EndpointConfig | undefined;
  /** The absolute path of the configuration file; absent unless one was read from the disk. */
  readonly configFile?: string | undefined;
  /** The path that the SQLite drivers replace; absent unless `sqlite_file` is set. */
  readonly sqliteFile?: string | undefined;
  /** The paths that `run` replicates; absent unless `files` lists any. */
  readonly files?: readonly string[] | undefined;
  /** The listener for libSQL clients; absent unless `hrana.addr` is set. */
  readonly hrana?: Pick<EndpointConfig, "address"> | undefined;
  readonly http: HttpConfig;
  readonly scrubIntervalMs: number;
  readonly bolt: BoltConfig;
  readonly sql: EndpointConfig;
  readonly clientTls: ClientTlsConfig;
  readonly auth: Auth;
  /** True if `auth` is set to `none`, and not merely unset: clients then need no credentials. */
  readonly isAuthDisabled?: boolean | undefined;
  readonly authTokensFile: string | null;
  readonly importDir: string | null;
  /** The memory budget; 0 for none. If absent, `nornicd` uses the limit of its container. */
  readonly memoryBytes?: number | undefined;
  readonly query: {
    /** The server-wide statement timeout; null for none. */
    readonly timeoutMs: number | null;
    /** The idle timeout of a Cypher transaction. */
    readonly idleTimeoutMs: number;
    /** Statements that take at least this long are logged; null logs none. */
    readonly slowThresholdMs: number | null;
    /** The memory limit of one statement. For all three limits, null derives it from the heap limit. */
    readonly memoryBytes: number | null;
    readonly memoryTotalBytes: number | null;
    readonly readCacheBytes: number | null;
    /** The limit of temporary files. If absent, it derives from the memory budget. */
    readonly tempFileBytes?: number | undefined;
  };
  readonly log: {
    readonly level: "debug" | "info" | "warn" | "error";
    readonly format: "json" | "pretty";
  };
  readonly backup: BackupConfig;
  readonly cluster: ClusterConfig;
  readonly logKeeping: LogRetentionConfig;
  readonly raft: RaftConfig;
  readonly ha: HaConfig;
  readonly region: RegionConfig;
  readonly tls: TlsConfig;
}

/** Values derived from several settings or from the machine's network interfaces. */
export interface Derived {
  readonly advertise: HostPort;
  readonly logDir: string;
  readonly configFile: string | undefined;
}

function endpoint(v: Values, program: "http" | "bolt" | "sql"): EndpointConfig {
  return {
    enabled: v[`${program}.enabled`],
    address: v[`${program}.addr`],
    advertise: v[`${program}.advertise_addr`],
  };
}

function adminConfig(v: Values): Pick<Config, "admin"> {
  const address = v["admin.addr"];
  return address === null
    ? {}
    : { admin: { enabled: true, address, advertise: v["admin.advertise_addr"] } };
}

function httpConfig(v: Values): HttpConfig {
  return {
    ...endpoint(v, "http"),
    console: v["http.console"],
    corsOrigins: v["http.cors_origins"],
    allowedHosts: v["http.allowed_hosts"],
    trustedProxies: v["http.trusted_proxies"],
  };
}

function queryConfig(v: Values): Config["query"] {
  return {
    timeoutMs: v["query.timeout"],
    idleTimeoutMs: v["query.idle_timeout"],
    slowThresholdMs: v["query.slow_threshold"],
    memoryBytes: v["query.memory_bytes"],
    memoryTotalBytes: v["query.memory_total_bytes"],
    readCacheBytes: v.read_cache_bytes,
    tempFileBytes: v["query.temp_file_bytes"] ?? undefined,
  };
}

function backupConfig(v: Values): BackupConfig {
  return {
    url: v["backup.url"],
    intervalMs: v["backup.interval"],
    snapshotIntervalMs: v["backup.snapshot_interval"],
    retentionMs: v["backup.retention"],
    snapshotsMin: v["backup.retain_snapshots"],
    appendOnly: v["backup.append_only"],
    restoreIfEmpty: v["backup.restore_if_empty"],
    logBytesMax: v["backup.log_bytes"],
    encryptionKey: v["backup.encryption_key"],
    encryptionKeyFile: v["backup.encryption_key_file"],
    s3: {
      endpoint: v["backup.s3.endpoint"],
      region: v["backup.s3.region"],
      caFile: v["backup.s3.ca_file"],
      proxy: v["backup.s3.proxy"],
      addressing: v["backup.s3.addressing"],
      serverSideEncryption: v["backup.s3.server_side_encryption"],
      kmsKeyId: v["backup.s3.kms_key_id"],
      retryTimeoutMs: v["backup.s3.retry_timeout"],
      accessKeyId: v["backup.s3.access_key_id"],
      accessKeyIdFile: v["backup.s3.access_key_id_file"],
      secretAccessKey: v["backup.s3.secret_access_key"],
      secretAccessKeyFile: v["backup.s3.secret_access_key_file"],
    },
  };
}

/** True if every region has its own log, and concurrent writes are merged. */
export function isActiveActive({ mode, region }: Pick<Config, "mode" | "region">): boolean {
  return mode === "multi_region" && region.primary === undefined;
}

/** True if all nodes form one Raft group: in mode `raft`, or with a primary region. */
export function isOneRaftGroup({ mode, region }: Pick<Config, "mode" | "region">): boolean {
  return mode === "raft" || region.primary !== undefined;
}

/** Sets the primary region. Only that region bootstraps, and only if all nodes are empty. */
export function withPrimaryRegion(config: Config, primary: string): Config {
  const bootstrap = config.raft.bootstrap && config.region.id === primary;
  const raft = { ...config.raft, bootstrap };
  return deepFreeze({ ...config, raft, region: { ...config.region, primary } });
}

export function buildConfig(v: Values, derived: Derived): Config {
  const config = fromValues(v, derived);
  const primary = config.mode === "multi_region" && v["cluster.primary_region"];
  return primary ? withPrimaryRegion(config, primary) : config;
}

function fromValues(v: Values, derived: Derived): Config {
  const mode = v["cluster.mode"];
  return deepFreeze({
    mode,
    witness: v.witness,
    nodeId: v["cluster.node_id"],
    dataDir: v.data_dir,
    lockTimeoutMs: v.lock_timeout,
    diskReserveBytes: v.disk_reserve_bytes,
    changeHistoryBytes: v.change_history_bytes ?? undefined,
    setAsideMaxBytes: v.set_aside_max_bytes,
    ...adminConfig(v),
    ...(derived.configFile && { configFile: derived.configFile }),
    ...(v.sqlite_file && { sqliteFile: v.sqlite_file }),
    ...(v.files?.length ? { files: v.files } : {}),
    ...(v["hrana.addr"] && { hrana: { address: v["hrana.addr"] } }),
    http: httpConfig(v),
    scrubIntervalMs: v.scrub_interval,
    bolt: {
      ...endpoint(v, "bolt"),
      tlsLevel: v["bolt.tls_level"],
      receiveTimeoutMs: v["bolt.receive_timeout"] ?? undefined,
    },
    sql: endpoint(v, "sql"),
    clientTls: {
      enabled: v["tls.enabled"],
      certFile: v["tls.cert_file"],
      keyFile: v["tls.key_file"],
      minVersion: v["tls.min_version"],
    },
    auth: v.auth ?? { kind: "none" },
    isAuthDisabled: v.auth?.kind === "none",
    authTokensFile: v.auth_tokens_file,
    importDir: v.import_dir,
    memoryBytes: v.memory_bytes ?? undefined,
    query: queryConfig(v),
    backup: backupConfig(v),
    log: { level: v["log.level"], format: v["log.format"] },
    cluster: {
      clusterId: v["cluster.raft.cluster_id"],
      bind: v["cluster.bind_addr"],
      advertise: derived.advertise,
      dataDir: derived.logDir,
      secret: v["cluster.secret"],
      secretFile: v["cluster.secret_file"],
      previousSecret: v["cluster.previous_secret"],
      previousSecretFile: v["cluster.previous_secret_file"],
      insecure: v["cluster.insecure"],
      maxLagEntries: v["cluster.max_lag"],
      maxStalenessMs: v["cluster.max_staleness"] ?? null,
      releaseId: v["cluster.release_id"] ?? undefined,
      applyTimeoutMs: v["cluster.apply_timeout"],
      verifyIntervalMs: v["cluster.verify_interval"],
      verifySampleRatio: v["cluster.verify_sample_ratio"],
      threads: v["cluster.threads"] === "single" ? "single" : "worker",
      isReplicationApart: v["cluster.threads"] === "worker",
      writeConsistency:
        v["cluster.write_consistency"] ?? (mode === "ha_standby" ? "ONE" : "QUORUM"),
      readConsistency: v["cluster.read_consistency"] ?? (mode === "standalone" ? "ONE" : "LEADER"),
    },
    logKeeping: buildLogKeeping(v),
    raft: buildRaft(v),
    ha: buildHa(v),
    region: buildRegion(v),
    tls: buildTls(v),
  });
}

function buildLogKeeping(v: Values): Config["logKeeping"] {
  return {
    snapshotIntervalMs: v["cluster.raft.snapshot_interval"],
    snapshotThresholdEntries: v["cluster.raft.snapshot_threshold"],
    trailingEntries: v["cluster.raft.trailing_logs"],
    snapshotsRetained: v["cluster.raft.snapshot_retain"],
    commitTimeoutMs: v["cluster.raft.commit_timeout"],
  };
}

function buildRegion(v: Values): Config["region"] {
  return {
    id: v["cluster.region_id"],
    remotes: v["cluster.remote_regions"],
    mode: v["cluster.cross_region_mode"],
    batchSize: v["cluster.cross_region_batch_size"],
    batchTimeoutMs: v["cluster.cross_region_batch_timeout"],
    conflictStrategy: v["cluster.conflict_strategy"],
    keptChangesMax: v["cluster.cross_region_kept_changes"],
    clockDriftMs: v["cluster.region_clock_drift"],
    tombstoneMs: v["cluster.tombstone_retention"],
  };
}

function buildRaft(v: Values): RaftConfig {
  return {
    bootstrap: v["cluster.raft.bootstrap"] !== false,
    join: v["cluster.raft.join"],
    learner: v["cluster.raft.learner"],
    peers: v["cluster.raft.peers"],
    electionTimeoutMs: v["cluster.raft.election_timeout"],
    heartbeatMs: v["cluster.raft.heartbeat_timeout"],
    earlyElection: v["cluster.raft.early_election"],
    leaderLeaseMs: v["cluster.raft.leader_lease_timeout"],
    maxAppendEntries: v["cluster.raft.max_append_entries"] ?? Number.POSITIVE_INFINITY,
    maxInflight: v["cluster.raft.max_inflight_logs"],
  };
}

function buildHa(v: Values): HaConfig {
  return {
    role: v["cluster.ha.role"],
    peer: v["cluster.ha.peer_addr"],
    peers: v["cluster.ha.peers"],
    syncMode: v["cluster.ha.sync_mode"],
    syncFallback: v["cluster.ha.sync_fallback"],
    heartbeatMs: v["cluster.ha.heartbeat_ms"],
    contactTimeoutMs: v["cluster.ha.contact_timeout"] ?? undefined,
    failoverTimeoutMs: v["cluster.ha.failover_timeout"],
    autoFailover: v["cluster.ha.auto_failover"],
    walBatchEntries: v["cluster.ha.wal_batch_size"],
    walBatchTimeoutMs: v["cluster.ha.wal_batch_timeout"],
    reconnectIntervalMs: v["cluster.ha.reconnect_interval"],
    maxReconnectBackoffMs: v["cluster.ha.max_reconnect_backoff"],
    arbiter: v["cluster.ha.arbiter"],
    arbiterAddresses: v["cluster.ha.arbiter_addr"],
    arbiterAuth: v["cluster.ha.arbiter_auth"],
    leaseTtlMs: v["cluster.ha.lease_ttl"],
    partitionPolicy: v["cluster.ha.partition_policy"],
  };
}

function buildTls(v: Values): TlsConfig {
  return {
    enabled: v["cluster.tls.enabled"],
    certFile: v["cluster.tls.cert_file"],
    keyFile: v["cluster.tls.key_file"],
    caFile: v["cluster.tls.ca_file"],
    verifyClient: v["cluster.tls.verify_client"],
    insecureSkipVerify: v["cluster.tls.insecure_skip_verify"],
    serverName: v["cluster.tls.server_name"],
    minVersion: v["cluster.tls.min_version"],
    cipherSuites: v["cluster.tls.cipher_suites"],
  };
}

function deepFreeze<T extends object>(value: T): T {
  for (const inner of Object.values(value)) {
    if (typeof inner === "object" && inner !== null) deepFreeze(inner);
  }
  return Object.freeze(value);
}
