import { closeInOrder, type NodeId } from "../base/index.js";
import { type Config, type EndpointConfig, formatHostPort, isWildcard } from "../config/index.js";
import type { HttpServer, HttpTls } from "../frontend/http/index.js";
import { openQueries, type Queries } from "../query/index.js";
import { type Health, ReplicationError, type ReplicatorClient } from "../replication/index.js";
import { encodeSnapshot } from "../replication/snapshot/index.js";
import type { FileSystem, Logger, Network } from "../runtime/index.js";
import {
  type EventLoopDelay,
  eventLoopDelay,
  nodeFileSystem,
  type PrometheusMetrics,
  prometheusMetrics,
  systemClock,
  systemRandom,
  systemTimers,
} from "../runtime/node/index.js";
import { createService, type ReplicasReport, type Service } from "../service/index.js";
import type { SqliteStorage } from "../storage/index.js";
import {
  authenticationOf,
  checkThreadPrograms,
  clientTlsOf,
  createReplicator,
  listenSql,
  openFolders,
  openStorage,
  originPolicyOf,
  preflight,
  toPeerProof,
} from "../wiring/index.js";
import { clusterActions, nodeActions, pairActions, regionActions } from "./admin-actions.js";
import { isBoltRequired, startBolt } from "./bolt.js";
import { FrontEndAddresses } from "./front-end-addresses.js";
import { MetricsText } from "./metrics-text.js";
import { ProcessGauges } from "./process-gauges.js";

/** A whole server, in the order in which its parts depend on each other. */
export interface RunningServer {
  readonly nodeId: NodeId;
  readonly httpUrl: string | null;
  readonly boltUrl: string | null;
  readonly sqlUrl: string | null;
  /** Where peers reach it; null for a node that has none. */
  readonly clusterAddress: string | null;
  /** Why the node can no longer serve, once it cannot. */
  readonly failed: Promise<string>;
  /**
   * Takes over what of the settings may change in a running server, with the files that they name:
   * who may ask, and what clients and peers are shown. Connections of revoked credentials end.
   * @throws for what cannot be used, and has changed nothing then
   */
  reload(config: Config): Promise<void>;
  /** Outside in: clients, replication, storage. Idempotent. */
  close(): Promise<void>;
}

/**
 * @param network - between members of a cluster; see `CreateReplicatorOptions`
 * @throws when a part cannot start; what had started is closed again
 */
export async function startServer(
  config: Config,
  logger: Logger,
  network?: Network,
): Promise<RunningServer> {
  checkThreadPrograms(config);
  const fileSystem = nodeFileSystem();
  const folders = { dataDir: config.dataDir, replicationDir: config.cluster.dataDir };
  const lock = await openFolders(folders, fileSystem, logger);
  const opened: (() => void | PromiseLike<void>)[] = [() => lock.release()];
  const close = () => closeInOrder([...opened].reverse());
  try {
    const listeners = requiredListeners(config);
    const nodeId = await preflight(config, { listeners, bindsClusterPort: network === undefined });
    const lines = logger.child({ node: nodeId, mode: config.mode });
    const parts = await openParts({ ...config, nodeId }, lines, fileSystem, network);
    opened.push(...parts.closing);
    const tls = clientTlsOf(config);
    const bolt = await startBolt(config, { ...parts, tls }, lines);
    if (bolt !== null) opened.push(() => bolt.close());
    const boltUrl = bolt?.url ?? null;
    const sql = await startSql(config, parts, lines, tls);
    if (sql !== null) opened.push(() => sql.close());
    const sqlUrl = sql?.url ?? null;
    const http = await listenHttp(config, { ...parts, boltUrl, sqlUrl }, lines, tls);
    if (http !== null) opened.push(() => http.close());
    const httpUrl = http?.url ?? null;
    await parts.replicator.start();
    if (config.mode !== "standalone")
      parts.addresses.start({
        http: advertisedUrl(config, httpUrl),
        bolt: bolt && advertised(config, config.bolt, bolt.port),
      });
    let closing: Promise<void> | undefined;
    return {
      nodeId,
      httpUrl,
      boltUrl,
      sqlUrl,
      clusterAddress:
        config.mode === "standalone" ? null : formatHostPort(config.cluster.advertise),
      failed: parts.failed,
      reload: async (next) => {
        const renewed = tls && clientTlsOf(next);
        const policy = authenticationOf(next);
        if (config.mode !== "standalone") await parts.replicator.renew(toPeerProof(next));
        parts.service.authenticator.renew(policy);
        if (renewed !== undefined) {
          http?.reloadTls(renewed);
          bolt?.reloadTls(renewed);
          sql?.reloadTls(renewed);
        }
        parts.gauges.readCertificates(next);
      },
      close: () => {
        closing ??= close();
        return closing;
      },
    };
  } catch (error) {
    await close().catch(() => {});
    throw error;
  }
}

function requiredListeners(config: Config) {
  const required = {
    bolt: isBoltRequired(config),
    sql: config.sql.enabled,
    http: config.http.enabled,
  };
  return (["bolt", "sql", "http"] as const).filter((name) => required[name]);
}

interface Parts {
  readonly replicator: ReplicatorClient;
  readonly storage: SqliteStorage;
  readonly service: Service;
  readonly queries: Queries;
  readonly metrics: PrometheusMetrics;
  readonly gauges: ProcessGauges;
  readonly loopDelay: EventLoopDelay;
  readonly addresses: FrontEndAddresses;
  readonly failed: Promise<string>;
  readonly closing: readonly (() => void | PromiseLike<void>)[];
}

/** Loaded while the storage's threads start, which takes as long. */
const http = () => import("../frontend/http/index.js");

async function openParts(
  config: Config,
  logger: Logger,
  fileSystem: FileSystem,
  network: Network | undefined,
): Promise<Parts> {
  const metrics = prometheusMetrics();
  const [storage] = await Promise.all([openStorage(config, logger), config.http.enabled && http()]);
  const replicator = createReplicator(config, storage, { logger, metrics, network });
  const failed = new Promise<string>((resolve) => {
    replicator.onEvent((event) => {
      if (event.kind === "state" && event.state === "failed") resolve(event.reason ?? "unknown");
    });
  });
  const service = createService({
    replicator,
    storage,
    clock: systemClock,
    timers: systemTimers,
    logger,
    metrics,
    authentication: authenticationOf(config),
    readLevel: config.cluster.readConsistency,
    freeBytes: () => fileSystem.freeBytes(config.dataDir),
    snapshot: () => containedSnapshot(config, storage),
    adminActions: nodeActions(replicator),
    ...(config.mode === "standalone" ? {} : clusterParts(config, replicator)),
  });
  const queries = await openQueries({
    replicator,
    storage,
    service,
    readLevel: config.cluster.readConsistency,
    threads: config.cluster.threads,
    importDir: config.importDir,
    clock: systemClock,
    timers: systemTimers,
    random: systemRandom,
    logger,
  });
  const addresses = new FrontEndAddresses(replicator, systemTimers);
  const gauges = new ProcessGauges(config, replicator.nodeId(), metrics);
  const loopDelay = eventLoopDelay();
  const closing = [
    () => loopDelay.stop(),
    () => replicator.shutdown(),
    () => queries.close(),
    () => addresses.close(),
    () => service.close(),
  ];
  const meters = { metrics, gauges, loopDelay };
  return { replicator, storage, service, queries, ...meters, addresses, failed, closing };
}

async function startSql(config: Config, parts: Parts, logger: Logger, tls: HttpTls | undefined) {
  if (!config.sql.enabled) return null;
  const { replicator, storage, service } = parts;
  const world = { clock: systemClock, timers: systemTimers, logger };
  return listenSql(config, { replicator, storage, service, tls, ...world });
}

/** A leader that is on its way down is asked no longer than this, in milliseconds. */
const LEADER_ANSWER_MS_MAX = 1_000;

/** Every row of every replica is read, and what differs is put right. */
const VERIFY_MS_MAX = 240_000;

const ACTIONS = {
  standalone: () => ({}),
  ha_standby: pairActions,
  raft: clusterActions,
  multi_region: regionActions,
} as const;

function clusterParts(config: Config, replicator: ReplicatorClient) {
  const actions = ACTIONS[config.mode];
  const ask = { timeoutMs: LEADER_ANSWER_MS_MAX };
  return {
    adminActions: { ...nodeActions(replicator), ...actions(replicator) },
    verifyReplicas: async () =>
      (await replicator.order("verify", {}, { timeoutMs: VERIFY_MS_MAX })) as ReplicasReport,
    failovers: () => replicator.order("failovers", {}, ask),
    leaderHealth: async () => (await replicator.order("describe", {}, ask)) as unknown as Health,
  };
}

/** The storage's copy in its container, so that whoever keeps it can tell that it is whole. */
async function containedSnapshot(config: Config, storage: SqliteStorage) {
  const reader = await storage.snapshot();
  const manifest = {
    clusterId: config.cluster.clusterId,
    nodeId: config.nodeId ?? "",
    position: reader.position,
    createdAt: systemClock.wallMs(),
    storage: "sqlite",
  };
  return {
    ...reader,
    chunks: () => encodeSnapshot(manifest, reader.chunks()),
    close: () => reader.close(),
  };
}

async function listenHttp(
  config: Config,
  parts: Parts & Pick<RunningServer, "boltUrl" | "sqlUrl">,
  logger: Logger,
  tls: HttpTls | undefined,
): Promise<(Pick<HttpServer, "reloadTls" | "close"> & { readonly url: string }) | null> {
  if (!config.http.enabled) return null;
  const { createHttpServer } = await http();
  const metricsText = new MetricsText(parts);
  const server: HttpServer = await createHttpServer({
    service: parts.service,
    queries: parts.queries,
    boltUrl: parts.boltUrl,
    sqlUrl: parts.sqlUrl,
    address: config.http.address,
    ...originPolicyOf(config),
    trustedProxies: config.http.trustedProxies,
    timers: systemTimers,
    random: systemRandom,
    logger,
    tls,
    metricsText: () => metricsText.read(),
    httpOf: (nodeId) => parts.addresses.of(nodeId),
    findHttp: (nodeId) => parts.addresses.find(nodeId),
  });
  const { host, port } = await server.listen().catch((cause: NodeJS.ErrnoException) => {
    if (cause.code !== "EADDRINUSE" && cause.code !== "EACCES" && cause.code !== "EADDRNOTAVAIL")
      throw cause;
    throw new ReplicationError("INVALID", `HTTP cannot listen: ${cause.message}`, {
      field: "NORNICDB_HTTP_ADDR",
      hint: "choose another address, or port 0 for a free one",
    });
  });
  return {
    url: `http${tls ? "s" : ""}://${formatHostPort({ host, port })}`,
    reloadTls: (renewed) => server.reloadTls(renewed),
    close: () => server.close(),
  };
}

function advertisedUrl(config: Config, httpUrl: string | null): string | null {
  if (httpUrl === null) return null;
  const { protocol, port } = new URL(httpUrl);
  return `${protocol}//${advertised(config, config.http, Number(port))}`;
}

/** What clients of other nodes are told: a wildcard is no address, the cluster's host is. */
function advertised({ cluster }: Config, endpoint: EndpointConfig, boundPort: number): string {
  const { host, port } = endpoint.advertise ?? endpoint.address;
  const named = isWildcard(host) ? cluster.advertise.host : host;
  return formatHostPort({ host: named, port: port === 0 ? boundPort : port });
}
