import type { FastifyInstance } from "fastify";
import type { Health } from "../../../replication/index.js";
import {
  CHECK_NAMES,
  type CheckName,
  type CheckResult,
  toCheckName,
} from "../../monitoring/health-checks.js";
import type { AdminContext } from "../context.js";
import { booleanParam, integerParam } from "../query-string.js";
import { sendJson } from "../response.js";
import { addRoute, type RouteCall } from "../route.js";
import { ANY, type Schema } from "../schemas.js";
import { replicationHealth } from "./health-body.js";

const HEALTH_RESPONSES = { 200: ANY, 503: ANY };
const open = {
  method: "GET",
  tag: "health",
  role: "open",
  anyQuery: true,
  responses: HEALTH_RESPONSES,
} as const;
const verbose: Readonly<Record<string, Schema>> = { verbose: { type: "boolean" } };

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
  addRoute(app, context, {
    ...open,
    url: "/livez",
    summary: "Liveness probe: the event loop responds. Restart the process if it fails",
    query: verbose,
    handle: (call) => sendChecks(context, call, ["loop"]),
  });
  addRoute(app, context, {
    ...open,
    url: "/readyz",
    summary: "Readiness probe: the node can serve its role",
    query: {
      ...verbose,
      exclude: { type: "string", description: "A check to skip. May be repeated." },
    },
    handle: (call) => {
      const given = call.query.exclude ?? [];
      const excluded = (typeof given === "string" ? [given] : given).map(toCheckName);
      const names = CHECK_NAMES.filter((name) => !excluded.includes(name));
      return sendChecks(context, call, names, context.closing.aborted);
    },
  });
  addRoute(app, context, {
    ...open,
    url: "/readyz/:check",
    summary: "Run a single readiness check",
    query: verbose,
    handle: (call) => {
      const { check } = call.request.params as { readonly check: string };
      return sendChecks(context, call, [toCheckName(check)]);
    },
  });
  addRoute(app, context, {
    ...open,
    url: "/startupz",
    summary: "Startup probe: the node has finished log recovery",
    handle: async ({ reply }) => {
      const { state, reason } = await context.service.health();
      sendJson(reply, state === "starting" || state === "failed" ? 503 : 200, { state, reason });
    },
  });
  addBalancerRoutes(app, context);
}

function addBalancerRoutes(app: FastifyInstance, context: AdminContext): void {
  const serves = ({ state, catchingUp }: Health) =>
    (state === "ready" || state === "read_only") && !catchingUp;
  const roles: readonly {
    readonly url: string;
    readonly summary: string;
    readonly query?: Readonly<Record<string, Schema>>;
    readonly matches: (health: Health, call: RouteCall) => boolean;
  }[] = [
    ...["/primary", "/leader"].map((url) => ({
      url,
      summary: "200 on the node that accepts writes",
      matches: (health: Health) => health.isLeader && health.state === "ready",
    })),
    {
      url: "/replica",
      summary: "200 on a replica that lags by at most ?lag= entries",
      query: { lag: { type: "integer", minimum: 0 } },
      matches: (health, { query }) => {
        const lagMax = integerParam(query, "lag", { min: 0, max: Number.MAX_SAFE_INTEGER });
        const follows = !health.isLeader && serves(health) && health.leaderId !== null;
        return follows && health.lagEntries <= (lagMax ?? Infinity);
      },
    },
    { url: "/read-only", summary: "200 on a node that serves reads", matches: serves },
    {
      url: "/sync",
      summary: "200 on a standby that has every acknowledged write",
      matches: (health) => serves(health) && !health.isLeader && health.inSync === true,
    },
  ];
  for (const { url, summary, query, matches } of roles) {
    addRoute(app, context, {
      ...open,
      url,
      summary,
      ...(query ? { query } : {}),
      handle: async (call) => {
        const health = await context.service.health();
        const isMatch = matches(health, call) && !context.closing.aborted;
        const { role, state, lagEntries } = health;
        sendJson(call.reply, isMatch ? 200 : 503, { role, state, lag_entries: lagEntries });
      },
    });
  }
}

async function sendChecks(
  context: AdminContext,
  { reply, query }: RouteCall,
  names: readonly CheckName[],
  closing = false,
): Promise<void> {
  const results = await context.service.checks(names);
  const ok = !closing && results.every((result) => result.ok);
  if (booleanParam(query, "verbose")) {
    reply.code(ok ? 200 : 503).header("content-type", "text/plain; charset=utf-8");
    reply.send(`${results.map(line).join("\n")}\n${closing ? "the node is shutting down\n" : ""}`);
    return;
  }
  const failed = results.filter((result) => !result.ok);
  sendJson(reply, ok ? 200 : 503, {
    status: ok ? "ok" : "failed",
    ...(closing ? { reason: "the node is shutting down" } : {}),
    failed: failed.map(({ name, reason }) => ({ name, reason })),
  });
}

function line({ name, ok, reason }: CheckResult): string {
  return ok ? `[+] ${name} ok` : `[-] ${name} failed: ${reason}`;
}
