import { MODES, type Mode, READ_LEVELS } from "../replication/replicator.ts";
import {
  auth,
  backupUrl,
  bool,
  boolOrOnce,
  choice,
  count,
  credential,
  duration,
  encryptionKey,
  endpointUrl,
  hostName,
  type Kind,
  list,
  listenAddress,
  name,
  network,
  origin,
  path,
  peer,
  ratio,
  remoteAddress,
  secret,
  syncFallback,
  text,
} from "./kinds.ts";

/** A setting's name is its YAML key path, from which the variable name derives. */
export interface Setting<T> {
  readonly kind: Kind<T>;
  /** Unparsed; null if the setting is optional. */
  readonly default: string | null;
  /** Shown on the reference page if the default depends on other settings. */
  readonly defaultNote?: string;
  readonly doc: string;
  readonly flag?: string;
  readonly secret?: true;
  /** If true, SIGHUP reloads the setting and any file that it names. */
  readonly live?: true;
  /** The modes that use the setting; all if omitted. */
  readonly modes?: readonly Mode[];
}

type Given<T> = Omit<Setting<T>, "default">;

function setting<T>(kind: Kind<T>, fallback: string, doc: string, more: Partial<Given<T>> = {}) {
  return { kind, default: fallback, doc, ...more } satisfies Setting<T> as Setting<T>;
}

function optional<T>(kind: Kind<T>, doc: string, more: Partial<Given<T>> = {}): Setting<T | null> {
  return { kind, default: null, doc, ...more } as Setting<T | null>;
}

const CLUSTERED: readonly Mode[] = ["ha_standby", "raft", "multi_region"];
const LIVE_CLUSTERED = { modes: CLUSTERED, live: true } as const;
const HA = { modes: ["ha_standby"] } as const;
const RAFT = { modes: ["raft", "multi_region"] } as const;
const REGIONS = { modes: ["multi_region"] } as const;
const MINUTE = 60_000;
const DAY = 86_400_000;

const timing = (maxMs = MINUTE) => duration({ minMs: 1, maxMs });

/** All settings. The loader, the reference page and the JSON schema derive from this table. */
export const SETTINGS = {
  data_dir: setting(
    path,
    "./data",
    "Directory for the store, the write-ahead log and the node's identity.",
    {
      flag: "data-dir",
    },
  ),
  sqlite_file: optional(
    path,
    "Path that an application opens with its SQLite driver, and for which it gets the replicated database. An existing file is adopted. The default of `data_dir` is then this path with `.nornic` appended, unless the file is in `./data`.",
  ),
  files: optional(
    list(path),
    "Files and directories of the application that `run` replicates. Spell them alike on every member. Without `sqlite_file`, the default of `data_dir` is `./.nornic`.",
  ),
  files_sync_mode: setting(
    choice("sync", "async"),
    "sync",
    "`sync` holds the application's output until its changes of `files` are committed. With `async`, a failover can lose changes that a response has acknowledged.",
  ),
  local_files: optional(
    list(path),
    "Files and directories that the application may write, and that stay on their machine. `*` matches any text, and a pattern without a slash a name anywhere outside `files`. Inside such a directory, begin with it, as in `data/*.log`. `/` is everything outside `files`.",
  ),
  lock_timeout: setting(
    duration({ minMs: 0, maxMs: DAY }),
    "0s",
    "Time that a starting node waits for another process to release the data directory.",
  ),
  disk_reserve_bytes: setting(
    count(0, 1e12),
    "16777216",
    "Free disk space in bytes below which writes are refused.",
  ),
  change_history_bytes: optional(
    count(1, 1e12),
    "Bytes of changes that the graph database retains for its change stream. Request ids are remembered regardless.",
    { defaultNote: "(1/10 of the volume, at most 1 GiB)" },
  ),
  set_aside_max_bytes: setting(
    count(0, 1e12),
    "4294967296",
    "Automatic repair stops once the data that earlier repairs have set aside reaches this size.",
  ),
  scrub_interval: setting(
    duration({ minMs: 1_000, maxMs: DAY }),
    "15m",
    "Interval between scrubs, which check all stored data for corruption.",
  ),
  auth: optional(
    auth,
    "`user:password` defines an administrator, and requires credentials from every client. `none` admits everyone. If unset, only the node's system user and root need no credentials.",
    { secret: true, live: true },
  ),
  auth_tokens_file: optional(path, "File with one bearer token and its permissions per line.", {
    live: true,
  }),
  import_dir: optional(path, "Directory that `LOAD CSV` may read. If unset, it can read no files."),
  memory_bytes: optional(
    count(0, 1e12),
    "Memory budget of the node in bytes, at least 256 MiB; 0 for none. Work beyond it waits or gets a retryable error.",
    { defaultNote: "(the container's limit, if any)" },
  ),
  "query.timeout": optional(
    duration({ minMs: 1, maxMs: DAY }),
    "Time after which any Cypher or SQL statement, or a read of a libSQL client, is canceled. A client's shorter timeout still applies. If unset, there is no limit.",
  ),
  "query.idle_timeout": setting(
    duration({ minMs: 1_000, maxMs: DAY }),
    "1m",
    "Time without a request after which a Cypher transaction is rolled back. While a result is open it is at least 10m.",
  ),
  "query.slow_threshold": optional(
    duration({ minMs: 1, maxMs: DAY }),
    "Statements that take at least this long are logged with their text, but without parameter values. If unset, none are.",
  ),
  "query.memory_bytes": optional(
    count(1, 1e12),
    "Memory in bytes that one Cypher or SQL statement may hold. A statement that needs more fails.",
    { defaultNote: "(1/4 of the heap limit, at most 1 GiB)" },
  ),
  "query.memory_total_bytes": optional(
    count(1, 1e12),
    "Memory in bytes that all running statements may hold together. The statement that would exceed it fails.",
    { defaultNote: "(1/2 of the heap limit, at most 2 GiB)" },
  ),
  "query.temp_file_bytes": optional(
    count(1, 1e12),
    "Size in bytes of the temporary files of all SQL statements together. A statement that exceeds it fails.",
    { defaultNote: "(4 times the memory budget, 1/16 of it on a tmpfs; otherwise no limit)" },
  ),
  read_cache_bytes: optional(
    count(0, 1e12),
    "Memory in bytes for the read cache, which speeds up Cypher traversals and scans; 0 disables it.",
    { defaultNote: "(3/8 of the heap limit)" },
  ),
  witness: setting(
    bool,
    "false",
    "Run as a witness, which only holds the leases of standby pairs.",
    {
      flag: "witness",
    },
  ),

  "backup.url": optional(
    backupUrl,
    "Directory or S3 bucket for the continuous backup, the same on all nodes. If unset, there is none.",
  ),
  "backup.interval": setting(
    duration({ minMs: 10, maxMs: 60 * MINUTE }),
    "500ms",
    "Interval at which new log entries are uploaded.",
  ),
  "backup.snapshot_interval": setting(
    duration({ minMs: 1_000, maxMs: 365 * DAY }),
    "24h",
    "Interval between snapshots in the backup. A restore replays the log from the last one.",
  ),
  "backup.retention": setting(
    duration({ minMs: 0, maxMs: 3650 * DAY }),
    "168h",
    "How far back the backup can be restored. Older objects are deleted.",
  ),
  "backup.retain_snapshots": setting(
    count(1, 10_000),
    "2",
    "Snapshots that are kept, with the log after them, even if they are older than the retention.",
  ),
  "backup.append_only": setting(
    bool,
    "false",
    "Never delete from the backup: no retention is applied and no segments are merged.",
  ),
  "backup.restore_if_empty": setting(
    bool,
    "false",
    "Restore the backup when the node starts on an empty data directory, and its peers are empty too. Not in active-active regions.",
  ),
  "backup.log_bytes": setting(
    count(0, 1e12),
    "1073741824",
    "Size in bytes up to which the log may grow while the backup is behind. Beyond it the backup gets a gap.",
  ),
  "backup.encryption_key": optional(encryptionKey, "Key that encrypts the backup.", {
    secret: true,
  }),
  "backup.encryption_key_file": optional(path, "File that contains the backup's encryption key."),
  "backup.s3.endpoint": optional(endpointUrl, "URL of the S3 service, without the bucket."),
  "backup.s3.ca_file": optional(
    path,
    "PEM CA certificates to trust for the S3 endpoint, besides the default ones. Defaults to AWS_CA_BUNDLE.",
  ),
  "backup.s3.proxy": optional(
    credential,
    "URL of the HTTP proxy for an https:// S3 endpoint, with any user and password. HTTPS_PROXY is not read.",
    { secret: true },
  ),
  "backup.s3.region": setting(name, "us-east-1", "Region for which S3 requests are signed."),
  "backup.s3.addressing": setting(
    choice("path", "virtual"),
    "path",
    "Whether the bucket is named in the path of a request, or in its host name.",
  ),
  "backup.s3.server_side_encryption": optional(
    choice("AES256", "aws:kms", "aws:kms:dsse"),
    "Server-side encryption that uploads request. If unset, the bucket's default applies.",
  ),
  "backup.s3.kms_key_id": optional(text, "KMS key for server-side encryption with aws:kms."),
  "backup.s3.retry_timeout": setting(
    duration({ minMs: 1, maxMs: DAY }),
    "5m",
    "How long a restore or a multipart upload retries a failed S3 request.",
  ),
  "backup.s3.access_key_id": optional(
    text,
    "Access key id for S3. If unset, the AWS credential chain is used.",
  ),
  "backup.s3.access_key_id_file": optional(
    path,
    "File that contains the access key id for S3, so that it can change together with the secret.",
  ),
  "backup.s3.secret_access_key": optional(credential, "Secret access key for S3.", {
    secret: true,
  }),
  "backup.s3.secret_access_key_file": optional(
    path,
    "File that contains the secret access key for S3.",
  ),

  "admin.addr": optional(
    listenAddress,
    "Listen address for health routes, metrics, nornicctl and the console's Cluster view, on any kind of node. Requires authentication unless it is a loopback address.",
  ),
  "admin.advertise_addr": optional(
    remoteAddress,
    "Address by which other members' consoles link to the admin listener. Defaults to the listen address.",
  ),
  "hrana.addr": optional(
    listenAddress,
    "Listen address for libSQL clients, on a SQLite node. Requires authentication unless it is a loopback address.",
  ),
  "http.enabled": setting(bool, "true", "Serve HTTP."),
  "http.console": setting(bool, "true", "Serve the web console to browsers at /."),
  "http.addr": setting(
    listenAddress,
    "127.0.0.1:7474",
    "HTTP listen address; port 0 selects a free port.",
  ),
  "http.advertise_addr": optional(
    remoteAddress,
    "HTTP address advertised to clients. Defaults to the listen address.",
  ),
  "http.cors_origins": setting(
    list(origin),
    "",
    "Origins whose web pages may use HTTP and Bolt (CORS), like https://app.example; `*` for all.",
  ),
  "http.allowed_hosts": setting(
    list(hostName),
    "",
    "Names accepted in the Host header besides localhost and IP addresses, on HTTP and Bolt over WebSocket. Once set, every request is checked.",
  ),
  "http.trusted_proxies": setting(
    list(network),
    "",
    "Addresses or CIDR blocks of the proxies whose X-Forwarded-For header is trusted.",
  ),
  "bolt.enabled": setting(bool, "true", "Serve Bolt."),
  "bolt.addr": setting(
    listenAddress,
    "127.0.0.1:7687",
    "Bolt listen address; port 0 selects a free port.",
  ),
  "bolt.advertise_addr": optional(
    remoteAddress,
    "Bolt address advertised to clients. Defaults to the listen address.",
  ),
  "bolt.tls_level": setting(
    choice("required", "optional"),
    "required",
    "With TLS enabled, `optional` also accepts unencrypted Bolt connections.",
  ),
  "bolt.receive_timeout": optional(
    duration({ minMs: 2_000, maxMs: DAY }),
    "Time after which a Neo4j driver gives up on a silent node, rounded up to seconds. It does not limit statements. Defaults to 1m.",
  ),
  "sql.enabled": setting(bool, "false", "Serve SQL over the PostgreSQL protocol."),
  "sql.addr": setting(
    listenAddress,
    "127.0.0.1:5432",
    "SQL listen address; port 0 selects a free port.",
  ),
  "sql.advertise_addr": optional(
    remoteAddress,
    "SQL address advertised to clients by `GET /`. Defaults to the listen address.",
  ),

  "tls.enabled": setting(bool, "false", "Enable TLS for HTTP, Bolt, SQL and Hrana clients."),
  "tls.cert_file": optional(
    path,
    "PEM server certificate, followed by its intermediate certificates.",
    {
      live: true,
    },
  ),
  "tls.key_file": optional(path, "PEM private key of the server certificate.", { live: true }),
  "tls.min_version": setting(choice("1.2", "1.3"), "1.2", "Minimum TLS version for clients.", {
    live: true,
  }),

  "log.level": setting(
    choice("debug", "info", "warn", "error"),
    "info",
    "Minimum level of logged messages.",
    {
      live: true,
    },
  ),
  "log.format": setting(
    choice("json", "pretty"),
    "json",
    "`json` writes one object per line. `pretty` is human-readable, and the default on a terminal.",
  ),

  "cluster.mode": setting(choice(...MODES), "standalone", "Replication mode.", {
    flag: "mode",
  }),
  "cluster.node_id": optional(
    name,
    "Name of this node. If unset, it is generated at first startup and stored in the data directory.",
    {
      flag: "node-id",
      defaultNote: "(generated)",
    },
  ),
  "cluster.node_from_peers": setting(
    bool,
    "false",
    "Take `node_id`, `bind_addr` and `advertise_addr` from the entry of `peers` that is this machine, so that all machines can share one file.",
    { modes: CLUSTERED },
  ),
  "cluster.bind_addr": setting(
    listenAddress,
    "0.0.0.0:7688",
    "Listen address for connections from other nodes.",
    {
      modes: CLUSTERED,
    },
  ),
  "cluster.advertise_addr": optional(
    remoteAddress,
    "Address that other nodes use to connect to this node.",
    {
      modes: CLUSTERED,
      defaultNote: "(bind_addr)",
    },
  ),
  "cluster.data_dir": setting(path, "./data/replication", "Directory for the write-ahead log.", {
    defaultNote: "(data_dir)/replication",
  }),
  "cluster.secret": optional(
    secret,
    "Secret shared by all nodes. It authenticates peers and encrypts their traffic.",
    {
      secret: true,
      modes: CLUSTERED,
      live: true,
    },
  ),
  "cluster.secret_file": optional(path, "File that contains the cluster secret.", LIVE_CLUSTERED),
  "cluster.previous_secret": optional(
    secret,
    "Previous cluster secret, also accepted from peers during a rolling rotation.",
    { secret: true, ...LIVE_CLUSTERED },
  ),
  "cluster.previous_secret_file": optional(
    path,
    "File that contains the previous cluster secret.",
    LIVE_CLUSTERED,
  ),
  "cluster.insecure": setting(
    bool,
    "false",
    "Admit anyone to the cluster port without TLS or a secret: other machines, and other system users.",
    {
      modes: CLUSTERED,
    },
  ),
  "cluster.max_lag": optional(
    count(0, 1e12),
    "Maximum replication lag, in entries, at which a node serves reads at ONE.",
    {
      defaultNote: "(no limit)",
    },
  ),
  "cluster.max_staleness": optional(
    duration({ minMs: 200, maxMs: DAY }),
    "Maximum age of the data that a node returns at ONE. Beyond it, such reads and /read-only fail, also during a partition.",
    { defaultNote: "(no limit)" },
  ),
  "cluster.verify_interval": setting(
    duration({ minMs: 1_000, maxMs: DAY }),
    "30s",
    "Interval between replica verification rounds. For a large defineStateMachine state it is lengthened to 100 times the duration of one hash.",
    { modes: CLUSTERED },
  ),
  "cluster.verify_sample_ratio": setting(
    ratio(0.001),
    "0.1",
    "Fraction of the 1,024 shards whose stored data one verification round samples, up to 100 keys each. Digests of all shards are compared in every round.",
    { modes: CLUSTERED },
  ),
  "cluster.apply_timeout": optional(
    duration({ minMs: 100, maxMs: DAY }),
    "Time without progress of the state machine after which a node is not ready and transfers leadership.",
    { defaultNote: "20s for your own state machine, otherwise unlimited" },
  ),
  "cluster.release_id": optional(
    text,
    "Identifies the release of a defineStateMachine application, such as its commit or image tag. Needed only if the node cannot hash its whole program.",
  ),
  "cluster.threads": setting(
    choice("worker", "storage", "single"),
    "worker",
    "`worker` runs replication and storage in worker threads, `storage` only the storage, `single` neither.",
  ),

  "cluster.ha.role": optional(choice("primary", "standby"), "Role at first startup.", HA),
  "cluster.ha.peer_addr": optional(
    remoteAddress,
    "Cluster address of the other node of the pair.",
    HA,
  ),
  "cluster.ha.peers": setting(
    list(peer),
    "",
    "The other nodes, or all of them, when there are several standbys. Replaces `peer_addr`.",
    HA,
  ),
  "cluster.ha.sync_mode": setting(
    choice("async", "semi_sync", "sync"),
    "semi_sync",
    "When a write is acknowledged: `async` once on the primary's disk, `semi_sync` once also in a standby's memory, `sync` once also on the disk of every in-sync standby.",
    HA,
  ),
  "cluster.ha.sync_fallback": setting(
    syncFallback,
    "refuse",
    "Behaviour of `sync` without a standby: refuse writes, or fall back to `async` after a delay.",
    HA,
  ),
  "cluster.ha.heartbeat_ms": setting(
    duration({ minMs: 10, maxMs: MINUTE, bare: "ms" }),
    "1000",
    "Interval between heartbeats.",
    {
      ...HA,
      defaultNote: "250 with an arbiter, else 1000",
    },
  ),
  "cluster.ha.contact_timeout": optional(
    duration({ minMs: 30, maxMs: 10 * MINUTE }),
    "Time without a response after which a peer counts as disconnected.",
    { ...HA, defaultNote: "the failover timeout" },
  ),
  "cluster.ha.failover_timeout": setting(
    duration({ minMs: 100, maxMs: 10 * MINUTE }),
    "3s",
    "Time without contact after which the primary is considered failed.",
    HA,
  ),
  "cluster.ha.auto_failover": setting(
    bool,
    "true",
    "Promote a standby automatically when the primary fails.",
    HA,
  ),
  "cluster.ha.wal_batch_size": setting(
    count(1, 100_000),
    "1000",
    "Maximum entries in one batch sent to a standby.",
    HA,
  ),
  "cluster.ha.wal_batch_timeout": setting(
    timing(),
    "10ms",
    "Maximum time to fill a batch in `async` mode. The other modes send immediately.",
    HA,
  ),
  "cluster.ha.reconnect_interval": setting(
    timing(),
    "200ms",
    "Initial delay before reconnecting to a peer.",
    HA,
  ),
  "cluster.ha.max_reconnect_backoff": setting(
    timing(),
    "5s",
    "Maximum delay before reconnecting to a peer.",
    HA,
  ),
  "cluster.ha.arbiter": setting(
    choice("peer", "witness", "etcd"),
    "peer",
    "Arbiter that grants the primary's lease.",
    HA,
  ),
  "cluster.ha.arbiter_addr": setting(
    list(remoteAddress),
    "",
    "Address of the witness, or the etcd endpoints.",
    HA,
  ),
  "cluster.ha.arbiter_auth": setting(
    auth,
    "none",
    "Credentials for etcd: `none` or `user:password`.",
    {
      secret: true,
      ...HA,
    },
  ),
  "cluster.ha.lease_ttl": setting(
    duration({ minMs: 100, maxMs: MINUTE }),
    "3s",
    "Duration of the primary's lease. After it expires, the primary keeps writing only while it has in-sync standbys and all of them respond.",
    {
      ...HA,
      defaultNote: "1.2s with an arbiter, else 3s",
    },
  ),
  "cluster.ha.partition_policy": setting(
    choice("consistency", "availability"),
    "consistency",
    "Behaviour of two nodes without an arbiter in a partition: `consistency` stops writes, `availability` continues and risks split brain.",
    HA,
  ),

  "cluster.raft.cluster_id": setting(
    name,
    "nornicdb",
    "Cluster name. It is recorded with the data at first startup and must match on all nodes.",
  ),
  "cluster.raft.bootstrap": setting(
    boolOrOnce,
    "false",
    "Allow this node to bootstrap a new cluster of itself and its peers, if all of them are empty. An empty node joins their cluster if it exists. True means once.",
    RAFT,
  ),
  "cluster.raft.join": setting(
    list(remoteAddress),
    "",
    "Cluster addresses of members. An empty node asks them to add it; a member ignores the setting.",
    RAFT,
  ),
  "cluster.raft.learner": setting(
    bool,
    "false",
    "Stay a learner: whenever this node is made a voter, it asks the leader to demote it.",
    RAFT,
  ),
  "cluster.raft.peers": setting(
    list(peer),
    "",
    "The initial voters at bootstrap. Later used to find the members if all their addresses have changed.",
    RAFT,
  ),
  "cluster.raft.election_timeout": setting(
    duration({ minMs: 10, maxMs: 10 * MINUTE }),
    "1s",
    "Time without contact from the leader before an election starts, plus up to 50% random jitter.",
    RAFT,
  ),
  "cluster.raft.heartbeat_timeout": setting(
    timing(),
    "100ms",
    "Interval between heartbeats.",
    RAFT,
  ),
  "cluster.raft.leader_lease_timeout": setting(
    timing(10 * MINUTE),
    "250ms",
    "Time for which a leader may serve reads after a successful heartbeat round.",
    RAFT,
  ),
  "cluster.raft.early_election": setting(
    bool,
    "true",
    "Replace a leader that refuses connections as soon as its lease has ended, before the election timeout.",
    { ...RAFT, defaultNote: "true unless the election timeout is set" },
  ),
  "cluster.raft.snapshot_interval": setting(
    duration({ minMs: 1_000, maxMs: 7 * DAY, bare: "s" }),
    "300",
    "Maximum interval between snapshots of a `defineStateMachine` machine that has applied a command.",
  ),
  "cluster.raft.snapshot_threshold": setting(
    count(1, 1e9),
    "10000",
    "Number of entries since the last snapshot that triggers a new one.",
  ),
  "cluster.raft.trailing_logs": setting(
    count(0, 1e9),
    "10000",
    "Entries retained in the log after a snapshot, so that slow followers can catch up.",
  ),
  "cluster.raft.max_append_entries": optional(
    count(1, 100_000),
    "Maximum entries in one append request to a follower.",
    { ...RAFT, defaultNote: "as many as fit in 1 MiB" },
  ),
  "cluster.raft.commit_timeout": setting(
    duration({ minMs: 1, maxMs: 10 * MINUTE }),
    "5s",
    "Timeout of a write that does not specify its own.",
    { defaultNote: "5s; in a pair, at least the failover timeout plus 2s" },
  ),
  "cluster.raft.max_inflight_logs": setting(
    count(1, 1_000_000),
    "512",
    "Maximum in-flight append requests per follower.",
    RAFT,
  ),
  "cluster.raft.snapshot_retain": setting(
    count(1, 100),
    "3",
    "Number of snapshot files that a `defineStateMachine` machine retains.",
  ),

  "cluster.region_id": optional(name, "Name of this node's region.", REGIONS),
  "cluster.primary_region": optional(
    name,
    "Commit all writes in one region, and replicate them to the others. Names the region that bootstraps the cluster; a switchover or failover needs no change of it. Without it, the graph runs active-active.",
    REGIONS,
  ),
  "cluster.remote_regions": setting(
    list(peer),
    "",
    "Other regions, `region:host:port`; a region may be listed with several addresses.",
    REGIONS,
  ),
  "cluster.cross_region_mode": setting(
    choice("async", "semi_sync"),
    "async",
    "`semi_sync` acknowledges a write only after another region has it; `async` does not wait.",
    REGIONS,
  ),
  "cluster.cross_region_batch_size": setting(
    count(1, 100_000),
    "100",
    "Maximum changes in one batch sent to another region.",
    REGIONS,
  ),
  "cluster.cross_region_batch_timeout": setting(
    timing(),
    "100ms",
    "Maximum time to fill a batch for another region.",
    REGIONS,
  ),
  "cluster.cross_region_kept_changes": setting(
    count(0, 1e12),
    "0",
    "Maximum changes retained for a lagging region, which beyond that has to merge this region's data; 0 leaves only the bound of free disk space.",
    REGIONS,
  ),
  "cluster.region_clock_drift": setting(
    duration({ minMs: 0, maxMs: DAY }),
    "10s",
    "Maximum clock skew of another region. A clock further ahead is reported, and does not advance the local clock.",
    REGIONS,
  ),
  "cluster.tombstone_retention": setting(
    duration({ minMs: 0, maxMs: 365 * DAY }),
    "24h",
    "Minimum time that tombstones are retained; longer until every region has seen the delete.",
    REGIONS,
  ),
  "cluster.conflict_strategy": setting(
    choice("last_write_wins", "first_write_wins", "manual"),
    "last_write_wins",
    "How concurrent writes in different regions are resolved.",
    REGIONS,
  ),
  "cluster.write_consistency": optional(
    choice("ONE", "QUORUM", "ALL", "LOCAL_ONE", "LOCAL_QUORUM"),
    "Replicas that must have a write on disk before this node acknowledges it. Never weakens the mode.",
    { defaultNote: "what the mode requires" },
  ),
  "cluster.read_consistency": optional(
    choice(...READ_LEVELS),
    "Consistency level of a read that does not specify its own.",
    { defaultNote: "LEADER; ONE in standalone" },
  ),

  "cluster.tls.enabled": setting(bool, "false", "Enable TLS between nodes.", { modes: CLUSTERED }),
  "cluster.tls.cert_file": optional(path, "PEM certificate of this node.", LIVE_CLUSTERED),
  "cluster.tls.key_file": optional(
    path,
    "PEM private key of this node's certificate.",
    LIVE_CLUSTERED,
  ),
  "cluster.tls.ca_file": optional(path, "PEM CA certificates that verify peers.", LIVE_CLUSTERED),
  "cluster.tls.verify_client": setting(
    bool,
    "true",
    "Require a client certificate from connecting peers.",
    LIVE_CLUSTERED,
  ),
  "cluster.tls.insecure_skip_verify": setting(
    bool,
    "false",
    "Do not verify the certificates of peers.",
    LIVE_CLUSTERED,
  ),
  "cluster.tls.server_name": optional(
    text,
    "Server name expected in the certificates of peers.",
    LIVE_CLUSTERED,
  ),
  "cluster.tls.min_version": setting(
    choice("1.2", "1.3"),
    "1.2",
    "Minimum TLS version between nodes.",
    LIVE_CLUSTERED,
  ),
  "cluster.tls.cipher_suites": setting(
    list(text),
    "",
    "TLS cipher suites, in order of preference.",
    LIVE_CLUSTERED,
  ),
} as const;

export type SettingName = keyof typeof SETTINGS;

type ValueOf<Name extends SettingName> =
  (typeof SETTINGS)[Name] extends Setting<infer T> ? T : never;

/** The parsed value of each setting. */
export type Values = { readonly [Name in SettingName]: ValueOf<Name> };

export const SETTING_NAMES = Object.keys(SETTINGS) as SettingName[];

export function settingOf(setting: SettingName): Setting<unknown> {
  return SETTINGS[setting] as Setting<unknown>;
}

/** For example, `NORNICDB_CLUSTER_RAFT_PEERS` for `cluster.raft.peers`. */
export function environmentName(setting: SettingName): string {
  return `NORNICDB_${setting.toUpperCase().replaceAll(".", "_")}`;
}
