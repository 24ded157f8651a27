import { byteBudget, once } from "../base/index.ts";
import type { Config } from "../config/index.ts";
import type { Receipt, ReplicatorClient } from "../replication/index.ts";
import type { StateMachine } from "../replication/ports/index.ts";
import type { Logger, Metrics } from "../runtime/index.ts";
import { processMemoryPlan } from "../runtime/node/process-memory.ts";
import { systemClock, systemTimers } from "../runtime/node/time.ts";
import { type AdminServiceDeps, NodeAdminService } from "./admin-service.ts";
import { clusterDeps } from "./cluster-deps.ts";
import { FrontEndAddresses } from "./front-end-addresses.ts";
import type { AdminExtension } from "./http/admin-server.ts";
import type { HttpServer } from "./http/listener.ts";
import { authenticationOf, reloadTokens } from "./listeners/authentication.ts";
import { clientTlsOf, renewedClientTls } from "./listeners/client-tls.ts";
import { listenAdmin } from "./listeners/listen-http.ts";
import { RequestMemory } from "./memory/request-memory.ts";
import { Monitoring } from "./monitoring/monitoring.ts";
import type { OpenAdminService } from "./open-admin-service.ts";

export type ExtendAdmin = (metrics: Metrics) => Promise<AdminExtension>;

export interface AdminListenerDeps {
  readonly extend?: ExtendAdmin | undefined;
  readonly config: Config;
  readonly nodeId: string;
  readonly replicator: ReplicatorClient;
  readonly stateMachine: StateMachine;
  readonly files: Pick<AdminServiceDeps, "snapshot">;
  readonly openService?: OpenAdminService | undefined;
  readonly history?: AdminServiceDeps["history"];
  readonly logger: Logger;
}

export interface AdminListener {
  readonly url: string | null;
  /** The registry of this thread, which `/metrics` serves. */
  readonly metrics: Metrics;
  observeWrite(write: Promise<Receipt>): Promise<Receipt>;
  /** Serves a connection to the socket in the data directory, which the caller closes. */
  acceptLocal(socket: Parameters<HttpServer["accept"]>[0]): Promise<void>;
  /** Call when the replicator has started. */
  onStarted(): void;
  /** Reads and validates the tokens and the certificate. The returned function applies them. */
  prepareReload(): () => void;
  /** Applies the tokens file alone. @returns whether it is valid */
  reloadTokens(): boolean;
  /** Idempotent. */
  close(): Promise<void>;
}

/**
 * Opens the admin listener of a replicator that runs without the database's server. Without an
 * address, only the socket in the data directory is served.
 */
export async function openAdminListener(node: AdminListenerDeps): Promise<AdminListener> {
  const { config, nodeId, replicator, logger, history } = node;
  const hasAddress = config.admin !== undefined;
  let tls = hasAddress ? clientTlsOf(config) : undefined;
  const monitoring = new Monitoring();
  const deps = {
    nodeId,
    replicator,
    logger,
    storage: node.stateMachine,
    ...node.files,
    ...clusterDeps(config, replicator),
    authentication: hasAddress ? authenticationOf(config, ["admin"]) : ({ kind: "none" } as const),
    history,
    memory: requestMemory(),
    clock: systemClock,
    timers: systemTimers,
    metrics: monitoring.metrics,
  };
  const service = (await node.openService?.(deps)) ?? new NodeAdminService(deps);
  const monitor = monitoring.start(config, replicator, nodeId);
  const addresses = new FrontEndAddresses(replicator, systemTimers);
  const release = (): void => {
    addresses.close();
    service.close();
    monitor.stop();
  };
  try {
    const extension = await node.extend?.(monitoring.metrics);
    const metricsText = (): Promise<string> =>
      extension?.measure().then(monitor.readText) ?? monitor.readText();
    const listening = { service, addresses, logger, tls, metricsText };
    const http = await listenAdmin(config, listening, extension);
    let local: Promise<HttpServer> | undefined;
    return {
      url: http?.url ?? null,
      metrics: monitoring.metrics,
      observeWrite: (write) => service.observeWrite(write),
      async acceptLocal(socket) {
        local ??= import("./listeners/local-server.ts").then(({ createLocalServer }) =>
          createLocalServer({ ...listening, httpOf: (id) => addresses.of(id) }, extension),
        );
        (await local).accept(socket);
      },
      onStarted() {
        if (config.mode !== "standalone")
          addresses.start({ http: http?.advertisedUrl ?? null, bolt: null });
      },
      prepareReload() {
        const policy = authenticationOf(config, ["admin"]);
        const renewed = renewedClientTls(config, tls);
        return () => {
          service.authenticator.reload(policy);
          if (renewed !== undefined) http?.reloadTls(renewed);
          tls = renewed;
          monitor.gauges.readCertificates(config);
        };
      },
      reloadTokens: () => reloadTokens(service.authenticator, config),
      close: once(async () => {
        release();
        await http?.close();
        await (await local)?.close();
      }),
    };
  } catch (error) {
    release();
    throw error;
  }
}

/** Undefined in an application, whose process has no memory budget. */
function requestMemory(): RequestMemory | undefined {
  const plan = processMemoryPlan();
  if (plan === undefined) return undefined;
  return new RequestMemory({
    plan,
    budget: byteBudget(plan.requestsBytes),
    timers: systemTimers,
    isUnderPressure: () => false,
    makeRoom: async () => Infinity,
  });
}
