import { clusterDeps } from "../../admin/cluster-deps.ts";
import { FrontEndAddresses } from "../../admin/front-end-addresses.ts";
import type { ListenerDeps } from "../../admin/http/listener.ts";
import { advertised, publicUrl } from "../../admin/listeners/advertised.ts";
import { authenticationOf, reloadTokens } from "../../admin/listeners/authentication.ts";
import {
  type ClientTls,
  checkClientTls,
  clientTlsOf,
  renewedClientTls,
} from "../../admin/listeners/client-tls.ts";
import { type HttpListener, listenAdmin, listenHttp } from "../../admin/listeners/listen-http.ts";
import type { Monitoring } from "../../admin/monitoring/monitoring.ts";
import { closeAllInOrder, type NodeId, once } from "../../base/index.ts";
import { type Config, formatHostPort } from "../../config/index.ts";
import { recordStartFailure } from "../../data-dir/start-failure.ts";
import { STORED_GRAPH } from "../../data-dir/stored-kinds.ts";
import {
  type ProblemSource,
  reportStateProblems,
} from "../../replication/client/state-problems.ts";
import { type Logger, noMetrics } from "../../runtime/index.ts";
import { setProcessMemoryPlan } from "../../runtime/node/process-memory.ts";
import { systemRandom } from "../../runtime/node/random.ts";
import { systemClock, systemTimers } from "../../runtime/node/time.ts";
import { toPeerCredentials } from "../../wiring/modes/node-setup.ts";
import type { CreateReplicatorOptions } from "../../wiring/replicator-options.ts";
import { nodeFilesOf } from "../../wiring/restore/saved-snapshot.ts";
import { createService, type Service } from "../service/index.ts";
import type { ResolverOption } from "../service/resolver-option.ts";
import { createQueryPool, openQueries, type Queries, type QueryPool } from "../session/index.ts";
import { TransactionManager } from "../txn/index.ts";
import { type PreparedNode, prepareNode } from "../wiring/prepare-node.ts";
import { type BoltOptions, isBoltRequired, startBolt } from "./bolt.ts";
import { listenSql } from "./listeners/listen-sql.ts";
import { LocalSql } from "./local-sql.ts";
import { memoryPlanOf, NodeMemory, type NodeMemoryDeps } from "./node-memory.ts";

const LISTENERS = ["bolt", "sql", "http", "admin"] as const;

/** A handle on a running database node or witness. */
export interface RunningServer {
  readonly nodeId: NodeId;
  readonly httpUrl: string | null;
  /** False if `httpUrl` never serves the web console. */
  readonly hasConsole?: boolean;
  readonly boltUrl: string | null;
  readonly sqlUrl: string | null;
  /** The advertised cluster address; null for a standalone node. */
  readonly clusterAddress: string | null;
  /** Resolves with the reason if the node fails. */
  readonly failed: Promise<string>;
  /**
   * Applies the reloadable settings and rereads their files: credentials, secrets and certificates.
   * Connections with revoked credentials are closed.
   * @throws if any of them is invalid; nothing has changed then
   */
  reload(config: Config): Promise<void>;
  /** Applies the tokens file alone. @returns whether it is valid */
  reloadTokens(config: Config): boolean;
  /** Adds a source of problems to health. Absent if the node watches its secret files itself. */
  reportProblems?(source: ProblemSource): void;
  /** Closes the listeners, then replication, then storage. Idempotent. */
  close(): Promise<void>;
}

export interface ServerOptions
  extends BoltOptions,
    ResolverOption,
    Omit<CreateReplicatorOptions, "logger"> {
  /** The process runs only this node, whose memory budget then covers all of it. */
  readonly ownsProcess?: boolean | undefined;
  /** Ends a start that waits for the backup. */
  readonly stopping?: AbortSignal | undefined;
}

/** @throws if a component fails to start, after closing those that had started */
export async function startServer(
  loaded: Config,
  parent: Logger,
  options: ServerOptions = {},
): Promise<RunningServer & Pick<Components, "replicator" | "service" | "queries" | "localSql">> {
  const monitoring = await monitoringOf(loaded);
  // Import the HTTP server while the storage threads start; both take about as long.
  if (loaded.http.enabled) loadHttp().catch(() => {});
  let adminUrl: string | null = null;
  const { ownsProcess = false, network, metrics, limits, resolver, stopping } = options;
  const plan = memoryPlanOf(loaded, ownsProcess, parent);
  if (plan !== undefined && ownsProcess) setProcessMemoryPlan(plan);
  const node = await prepareNode(loaded, {
    logger: parent,
    labelsLog: !options.isEmbedded,
    server: { metrics: monitoring?.metrics, adminUrl: () => adminUrl },
    ...{ network, metrics, limits, resolver, stopping },
    listeners: servesClients(loaded) ? requiredListeners(loaded, options) : undefined,
    checkCredentials: () => checkCredentials(loaded),
  });
  const { config, logger, replicator } = node;
  const opened: Closer[] = [() => node.close()];
  const close = once(() => closeAllInOrder([...opened].reverse()));
  try {
    const components = await openComponents(node, monitoring, { plan, ownsProcess }, opened);
    if (servesClients(config)) components.service.watchUsers();
    let tls = servesClients(config) ? clientTlsOf(config) : undefined;
    const bolt = await startBolt(config, { ...components, tls }, logger, options);
    if (bolt !== null) opened.push(() => bolt.close());
    const sql = config.sql.enabled ? await listenSql(config, { ...components, logger, tls }) : null;
    if (sql !== null) opened.push(() => sql.close());
    const served = { ...components, boltUrl: bolt?.url ?? null, sqlUrl: sql?.url ?? null };
    const { http, admin } = await startHttp(config, served, { logger, tls }, opened);
    adminUrl = admin?.url ?? null;
    await node.start();
    const isClustered = config.mode !== "standalone";
    const routed = options.routesDrivers === false ? null : bolt;
    if (isClustered)
      components.addresses.start({
        http: (http ?? admin)?.advertisedUrl ?? null,
        bolt: routed && advertised(config, config.bolt, routed.port),
      });
    return {
      ...served,
      httpUrl: http?.url ?? null,
      nodeId: replicator.nodeId(),
      clusterAddress: isClustered ? formatHostPort(config.cluster.advertise) : null,
      reload: async (next) => {
        const renewed = tls && renewedClientTls(next, tls);
        const policy = servesClients(config) && authenticationOf(next, LISTENERS, config);
        if (isClustered) await replicator.renew(toPeerCredentials(next));
        if (policy) components.service.authenticator.reload(policy);
        if (renewed !== undefined)
          for (const one of [http, admin, bolt, sql]) one?.reloadTls(renewed);
        tls = renewed ?? tls;
        components.monitor?.gauges.readCertificates(next);
      },
      reloadTokens: (next) => reloadTokens(components.service.authenticator, next),
      reportProblems: (source) => reportStateProblems(replicator, source),
      close,
    };
  } catch (error) {
    recordStartFailure(config.dataDir, error);
    await close().catch(() => {});
    throw error;
  }
}

/** Without a client listener, the files for authentication and client TLS are not read. */
function servesClients({ bolt, sql, http, admin }: Config): boolean {
  return bolt.enabled || sql.enabled || http.enabled || admin !== undefined;
}

function checkCredentials(config: Config): void {
  if (!servesClients(config)) return;
  authenticationOf(config, LISTENERS);
  const tls = clientTlsOf(config);
  checkClientTls(tls);
}

function requiredListeners(config: Config, options: ServerOptions) {
  const required = {
    bolt: isBoltRequired(config, options),
    sql: config.sql.enabled,
    http: config.http.enabled,
    admin: config.admin !== undefined,
  };
  return LISTENERS.filter((name) => required[name]);
}

type Closer = () => void | PromiseLike<void>;

interface Components extends Pick<PreparedNode, "replicator" | "storage"> {
  readonly service: Service;
  readonly transactions: TransactionManager;
  readonly queries: Queries;
  readonly workers: QueryPool;
  readonly localSql: LocalSql;
  readonly monitor: ReturnType<Monitoring["start"]> | undefined;
  readonly memory: NodeMemory;
  readonly addresses: FrontEndAddresses;
  readonly failed: Promise<string>;
}

async function monitoringOf({ http, admin }: Config): Promise<Monitoring | null> {
  if (!http.enabled && admin === undefined) return null;
  return new (await import("../../admin/monitoring/monitoring.ts")).Monitoring();
}

const loadHttp = () => import("../frontend/http/index.ts");

/** @param opened - receives a closer for each component; they run in reverse order */
async function openComponents(
  { config, logger, replicator, storage }: PreparedNode,
  monitoring: Monitoring | null,
  budget: Pick<NodeMemoryDeps, "plan" | "ownsProcess">,
  opened: Closer[],
): Promise<Components> {
  const failed = failureOf(replicator);
  const monitor = monitoring?.start(config, replicator);
  opened.push(() => monitor?.stop());
  const metrics = monitoring?.metrics ?? noMetrics;
  const ports = { clock: systemClock, timers: systemTimers, random: systemRandom, logger, metrics };
  const transactions = new TransactionManager({
    replicator,
    storage,
    memberCalls: replicator.memberCalls,
    ...ports,
    nodeId: config.nodeId ?? "",
    statementTimeoutMs: config.query.timeoutMs ?? 0,
    slowQueryMs: config.query.slowThresholdMs ?? 0,
  });
  const memory = new NodeMemory({ config, ...budget, ...ports });
  opened.push(() => memory.close());
  const { budgets, tempFileBytesMax } = memory;
  const shared = { importDir: config.importDir, budgets, tempFileBytesMax };
  const workers = createQueryPool({ path: storage.path, ...shared }, ports);
  opened.push(() => workers.close());
  const readLevel = config.cluster.readConsistency;
  const serviceDeps = { replicator, storage, readLevel, workers, transactions, ...ports };
  const service = createService({
    ...serviceDeps,
    authentication: servesClients(config) ? authenticationOf(config, LISTENERS) : { kind: "none" },
    memory: memory.requests,
    limits: memory.serviceLimits,
    ...nodeFilesOf(storage, { config, replicator, kind: STORED_GRAPH }),
    ...clusterDeps(config, replicator),
  });
  const sessionDeps = { ...serviceDeps, service };
  const queries = await openQueries({
    ...sessionDeps,
    ...shared,
    threads: config.cluster.threads,
    idleTimeoutMs: config.query.idleTimeoutMs,
    commitTimeoutMs: config.logKeeping.commitTimeoutMs,
  });
  const localSql = new LocalSql({ ...sessionDeps, budgets });
  const addresses = new FrontEndAddresses(replicator, systemTimers);
  opened.push(
    () => transactions.close(),
    () => queries.close(),
    () => addresses.close(),
    () => service.close(),
    () => localSql.close(),
  );
  return {
    replicator,
    storage,
    service,
    transactions,
    queries,
    workers,
    localSql,
    monitor,
    memory,
    addresses,
    failed,
  };
}

function failureOf(replicator: PreparedNode["replicator"]): Promise<string> {
  return new Promise((resolve) => {
    replicator.onEvent((event) => {
      if (event.kind === "state" && event.state === "failed") resolve(event.reason ?? "unknown");
    });
  });
}

/** Opens the HTTP server and the admin listener, each if it is enabled. */
async function startHttp(
  config: Config,
  components: Components & Pick<RunningServer, "boltUrl" | "sqlUrl">,
  { logger, tls }: { readonly logger: Logger; readonly tls: ClientTls | undefined },
  opened: Closer[],
): Promise<{ readonly http: HttpListener | null; readonly admin: HttpListener | null }> {
  const { monitor, service, addresses } = components;
  if (monitor === undefined) return { http: null, admin: null };
  const metricsText = (): Promise<string> => {
    components.memory.measure();
    return monitor.readText();
  };
  const deps = { service, addresses, logger, tls, metricsText };
  const createServer = async (common: ListenerDeps) =>
    (await loadHttp()).createHttpServer({
      ...common,
      service,
      queries: components.queries,
      registry: components.transactions.registry,
      memberCalls: components.replicator.memberCalls,
      dump: (options) => components.localSql.dump(options),
      boltUrl: publicUrl(config, config.bolt, components.boltUrl),
      sqlUrl: publicUrl(config, config.sql, components.sqlUrl),
    });
  const http = await listenHttp(config, "http", deps, createServer);
  opened.push(() => http?.close());
  const admin = await listenAdmin(config, deps);
  opened.push(() => admin?.close());
  return { http, admin };
}
