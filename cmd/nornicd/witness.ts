import type { IncomingMessage, ServerResponse } from "node:http";
import { HTTP_LIMITS } from "../../pkg/admin/http/limits.ts";
import { PROBLEMS } from "../../pkg/admin/http/problem.ts";
import { problemsBody } from "../../pkg/admin/http/routes/health-body.ts";
import { Access } from "../../pkg/admin/listeners/access.ts";
import { authenticationOf, reloadTokens } from "../../pkg/admin/listeners/authentication.ts";
import { clientTlsOf, renewedClientTls } from "../../pkg/admin/listeners/client-tls.ts";
import { HttpPort } from "../../pkg/admin/listeners/http-port.ts";
import { originPolicyOf } from "../../pkg/admin/listeners/origin-policy.ts";
import { type ProbedNode, parseTarget, probe } from "../../pkg/admin/listeners/probes.ts";
import { ProblemGauge } from "../../pkg/admin/monitoring/problem-gauge.ts";
import { ProcessGauges } from "../../pkg/admin/monitoring/process-gauges.ts";
import { closeAllInOrder, once } from "../../pkg/base/index.ts";
import { messageOf } from "../../pkg/base/message-of.ts";
import { type Config, formatHostPort } from "../../pkg/config/index.ts";
import type { RunningServer } from "../../pkg/database/server/index.ts";
import type { ProblemSource } from "../../pkg/replication/client/state-problems.ts";
import { ReplicationError } from "../../pkg/replication/errors.ts";
import { explainAddressError } from "../../pkg/replication/listen-error.ts";
import type { Logger } from "../../pkg/runtime/index.ts";
import { prometheusMetrics, systemClock, systemTimers } from "../../pkg/runtime/node/index.ts";
import { openWitness, type RunningWitness } from "../../pkg/wiring/open-witness.ts";

const LIMITS = {
  ...HTTP_LIMITS,
  headersTimeoutMs: 5_000,
  requestTimeoutMs: 5_000,
  keepAliveTimeoutMs: 5_000,
  connectionsMax: 64,
};

/** A witness exits when it fails, so every check passes while it responds. */
const WITNESS: ProbedNode = {
  checks: async (names) => names.map((name) => ({ name, ok: true, reason: null })),
};

/** @throws if startup fails, after closing whatever had started */
export async function startWitness(config: Config, logger: Logger): Promise<RunningServer> {
  const metrics = prometheusMetrics();
  const lines = logger.child({ node: config.nodeId ?? "witness", mode: "witness" });
  const witness = await openWitness(config, { logger: lines, metrics });
  try {
    const gauges = new ProcessGauges(config, witness.nodeId, metrics);
    const problemGauge = new ProblemGauge(metrics);
    const metricsText = (): Promise<string> => {
      problemGauge.set(pages.problems());
      gauges.measure();
      return metrics.text();
    };
    const deps = {
      address: config.http.address,
      logger: lines,
      clock: systemClock,
      timers: systemTimers,
    };
    const authentication = authenticationOf(config, ["http"]);
    const access = new Access(
      { ...deps, ...originPolicyOf(config), nodeId: witness.nodeId, authentication },
      "http",
    );
    const pages: Pages = { witness, metricsText, access, problems: () => [] };
    let tls = config.http.enabled ? clientTlsOf(config) : undefined;
    const port = config.http.enabled
      ? new HttpPort(
          { ...deps, limits: LIMITS, tls },
          (request, response) => void serve(pages, request, response),
        )
      : undefined;
    const bound = await port?.listen().catch(explainAddressError("http"));
    const close = () =>
      closeAllInOrder([
        () => port?.sockets.destroyAll(),
        () => port?.close(),
        () => access.close(),
        () => witness.close(),
      ]);
    return {
      nodeId: witness.nodeId,
      httpUrl: bound
        ? `http${config.clientTls.enabled ? "s" : ""}://${formatHostPort(bound)}`
        : null,
      boltUrl: null,
      sqlUrl: null,
      clusterAddress: formatHostPort(witness.address),
      failed: witness.failed,
      reload: async (next) => {
        const renewed = renewedClientTls(next, tls);
        const policy = authenticationOf(next, ["http"], config);
        await witness.renew(next);
        access.authenticator.reload(policy);
        port?.reloadTls(renewed);
        tls = renewed;
        gauges.readCertificates(next);
      },
      reloadTokens: (next) => reloadTokens(access.authenticator, next),
      reportProblems: (source) => {
        pages.problems = source;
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
  readonly access: Access;
  problems: ProblemSource;
}

interface Page {
  readonly status: number;
  readonly body: string | object;
  readonly type?: string;
}

async function serve(
  pages: Pages,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { status, body, type = "text/plain" } = await pageOf(pages, request).catch(errorPage);
  const isText = typeof body === "string";
  response.statusCode = status;
  if (status === 401) response.setHeader("www-authenticate", 'Basic realm="nornic"');
  response.setHeader("content-type", isText ? type : "application/json");
  response.end(isText ? body : JSON.stringify(body));
}

/** As on a database node, metrics are subject to authentication. */
async function pageOf(
  { witness, metricsText, access, problems }: Pages,
  request: IncomingMessage,
): Promise<Page> {
  const { path, query } = parseTarget(request.url);
  const notFound = {
    status: 404,
    body: "a witness serves only /health, /livez, /readyz, /metrics\n",
  };
  const rejection = access.guard.check(request.headers);
  if (rejection !== undefined) throw rejection;
  if (request.method !== "GET" && request.method !== "HEAD") return notFound;
  if (path === "/metrics") {
    await access.signIn(request);
    return { status: 200, body: await metricsText(), type: "text/plain; version=0.0.4" };
  }
  if (path === "/health") {
    const own = {
      node_id: witness.nodeId,
      clusters: witness.clusters(),
      problems: problemsBody(problems()),
    };
    return { status: 200, body: { status: "ok", witness: own } };
  }
  const page = (await probe(WITNESS, path, query, false)) ?? notFound;
  // Existing probes of a witness may compare this text.
  return typeof page.body === "string" ? page : { ...page, body: "ok\n" };
}

function errorPage(error: unknown): Page {
  if (!(error instanceof ReplicationError)) return { status: 500, body: `${messageOf(error)}\n` };
  const { code, message, details } = error;
  const body = `${code}: ${message}${details.hint ? `; ${details.hint}` : ""}\n`;
  return { status: PROBLEMS[code].status, body };
}
