import type { FastifyInstance } from "fastify";
import { type ProbeResult, probe } from "../../listeners/probes.ts";
import type { AdminContext } from "../context.ts";
import { sendJson } from "../response.ts";
import { addRoute, type RouteCall } from "../route.ts";
import { ANY, type Schema } from "../schemas.ts";
import { replicationHealth } from "./health-body.ts";

const HEALTH_RESPONSES = { 200: ANY, 503: ANY };
const open = {
  method: "GET",
  tag: "health",
  role: "open",
  anyQuery: true,
  responses: HEALTH_RESPONSES,
} as const;
const verbose: Readonly<Record<string, Schema>> = { verbose: { type: "boolean" } };

const PROBES: readonly (readonly [
  url: string,
  summary: string,
  query?: Readonly<Record<string, Schema>>,
])[] = [
  ["/livez", "Liveness probe: the event loop responds. Restart the process if it fails", verbose],
  [
    "/readyz",
    "Readiness probe: the node can serve its role",
    { ...verbose, exclude: { type: "string", description: "A check to skip. May be repeated." } },
  ],
  ["/readyz/:check", "Run a single readiness check", verbose],
  ["/startupz", "Startup probe: the node has finished log recovery"],
  ["/primary", "200 on the node that accepts writes"],
  ["/leader", "200 on the node that accepts writes"],
  [
    "/replica",
    "200 on a replica that lags by at most ?lag= entries",
    { lag: { type: "integer", minimum: 0 } },
  ],
  ["/read-only", "200 on a node that serves reads at its default level"],
  ["/serving", "200 on a node that serves reads, and whose application accepts requests"],
  ["/sync", "200 on a standby that has every acknowledged write"],
];

/** The probes for orchestrators and load balancers. None requires authentication. */
export function addHealthRoutes(app: FastifyInstance, context: AdminContext): void {
  addRoute(app, context, {
    ...open,
    url: "/health",
    summary: "Health and replication status of this node",
    handle: async ({ reply }) => {
      const health = await context.service.health();
      const isHealthy = health.healthy && !context.closing.aborted;
      sendJson(reply, isHealthy ? 200 : 503, {
        status: isHealthy ? "ok" : "unhealthy",
        replication: replicationHealth(health),
      });
    },
  });
  for (const [url, summary, query] of PROBES) {
    const handle = (call: RouteCall): Promise<void> => sendProbe(context, url, call);
    addRoute(app, context, { ...open, url, summary, ...(query && { query }), handle });
  }
}

async function sendProbe(
  { service, closing }: AdminContext,
  url: string,
  { request, reply, query }: RouteCall,
): Promise<void> {
  const path = url.replace(":check", () => (request.params as { readonly check: string }).check);
  const { status, body } = (await probe(service, path, query, closing.aborted)) as ProbeResult;
  if (typeof body !== "string") sendJson(reply, status, body);
  else reply.code(status).header("content-type", "text/plain; charset=utf-8").send(body);
}
