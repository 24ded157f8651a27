import { createServer, type IncomingMessage, type RequestListener, type Server } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { AuditLog } from "../../pkg/admin/auth/audit-log.js";
import { Authenticator } from "../../pkg/admin/auth/authentication.js";
import { OriginGuard } from "../../pkg/admin/http/origin-guard.js";
import { PROBLEMS } from "../../pkg/admin/http/problem.js";
import { toCredentials } from "../../pkg/admin/http/route.js";
import { authenticationOf } from "../../pkg/admin/listeners/authentication.js";
import { bind } from "../../pkg/admin/listeners/bind.js";
import { clientTlsOf } from "../../pkg/admin/listeners/client-tls.js";
import { originPolicyOf } from "../../pkg/admin/listeners/origin-policy.js";
import { ProcessGauges } from "../../pkg/admin/monitoring/process-gauges.js";
import { closeAllInOrder, once } from "../../pkg/base/index.js";
import { type Config, formatHostPort } from "../../pkg/config/index.js";
import type { RunningServer } from "../../pkg/database/server/index.js";
import { ReplicationError } from "../../pkg/replication/errors.js";
import { listenError } from "../../pkg/replication/listen-error.js";
import type { Logger } from "../../pkg/runtime/index.js";
import { prometheusMetrics, systemClock, systemTimers } from "../../pkg/runtime/node/index.js";
import { openWitness, type RunningWitness } from "../../pkg/wiring/open-witness.js";

const REQUEST_TIMEOUT_MS = 5_000;
const CONNECTIONS_MAX = 64;

/** @throws if startup fails, after closing whatever had started */
export async function startWitness(config: Config, logger: Logger): Promise<RunningServer> {
  const metrics = prometheusMetrics();
  const lines = logger.child({ node: config.nodeId ?? "witness", mode: "witness" });
  const witness = await openWitness(config, { logger: lines, metrics });
  try {
    const gauges = new ProcessGauges(config, witness.nodeId, metrics);
    const metricsText = () => {
      gauges.measure();
      return metrics.text();
    };
    const audit = new AuditLog({ logger: lines, timers: systemTimers });
    const authenticator = new Authenticator(authenticationOf(config), systemClock, {
      logger: lines,
      audit,
      nodeId: witness.nodeId,
    });
    const pages = { witness, metricsText, authenticator };
    const server = config.http.enabled ? await listen(config, pages) : undefined;
    const close = () =>
      closeAllInOrder([() => server && closed(server), () => audit.close(), () => witness.close()]);
    return {
      nodeId: witness.nodeId,
      httpUrl:
        server === undefined
          ? null
          : `http${config.clientTls.enabled ? "s" : ""}://${addressOf(server)}`,
      boltUrl: null,
      sqlUrl: null,
      clusterAddress: formatHostPort(witness.address),
      failed: witness.failed,
      reload: async (next) => {
        const tls = clientTlsOf(next);
        const policy = authenticationOf(next);
        await witness.renew(next);
        authenticator.reload(policy);
        if (tls !== undefined && server !== undefined && "setSecureContext" in server)
          server.setSecureContext(tls);
        gauges.readCertificates(next);
      },
      close: once(close),
    };
  } catch (error) {
    await witness.close().catch(() => {});
    throw error;
  }
}

interface Pages {
  readonly witness: RunningWitness;
  readonly metricsText: () => Promise<string>;
  readonly authenticator: Authenticator;
}

/**
 * Serves the read-only health and metrics endpoints of a witness. As on a database node, metrics
 * require credentials if authentication is configured.
 */
async function listen(config: Config, { witness, metricsText, authenticator }: Pages) {
  const guard = new OriginGuard(originPolicyOf(config), config.http.address.host, authenticator);
  const refusal = async (request: IncomingMessage): Promise<ReplicationError | undefined> => {
    if (request.url !== "/metrics" || !authenticator.required) return undefined;
    try {
      const credentials = toCredentials(request.headers.authorization);
      const origin = { protocol: "http", address: request.socket.remoteAddress };
      const principal = await authenticator.signIn(credentials, origin);
      authenticator.authorize(principal, "read", () => ({ ...origin, action: "GET /metrics" }));
      return undefined;
    } catch (error) {
      if (error instanceof ReplicationError) return error;
      throw error;
    }
  };
  const health = () =>
    JSON.stringify({
      status: "ok",
      witness: { node_id: witness.nodeId, clusters: witness.clusters() },
    });
  const pages = new Map<string, readonly [string, () => string | Promise<string>]>([
    ["/health", ["application/json", health]],
    ["/livez", ["text/plain", () => "ok\n"]],
    ["/readyz", ["text/plain", () => "ok\n"]],
    ["/metrics", ["text/plain; version=0.0.4", metricsText]],
  ]);
  const handler: RequestListener = async (request, response) => {
    const refused = guard.check(request.headers) ?? (await refusal(request));
    if (refused !== undefined) {
      const { status } = PROBLEMS[refused.code];
      const challenge = status === 401 ? { "www-authenticate": 'Basic realm="nornic"' } : {};
      const { hint } = refused.details;
      response.writeHead(status, { "content-type": "text/plain", ...challenge });
      response.end(`${refused.code}: ${refused.message}${hint ? `; ${hint}` : ""}\n`);
      return;
    }
    const page = pages.get(request.url ?? "");
    if (page === undefined || (request.method !== "GET" && request.method !== "HEAD")) {
      response.writeHead(404, { "content-type": "text/plain" });
      response.end(`a witness serves only ${[...pages.keys()].join(", ")}\n`);
      return;
    }
    const [type, text] = page;
    const body = await text();
    response.writeHead(200, { "content-type": type, "content-length": Buffer.byteLength(body) });
    response.end(request.method === "HEAD" ? undefined : body);
  };
  const tls = clientTlsOf(config);
  const server = tls === undefined ? createServer(handler) : createTlsServer(tls, handler);
  server.requestTimeout = REQUEST_TIMEOUT_MS;
  server.headersTimeout = REQUEST_TIMEOUT_MS;
  server.maxConnections = CONNECTIONS_MAX;
  await bind(server, config.http.address).catch((cause: Error) => {
    throw listenError("http", cause);
  });
  return server;
}

function addressOf(server: Server): string {
  const { address, port } = server.address() as AddressInfo;
  return formatHostPort({ host: address, port });
}

function closed(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}
