import type { FastifyInstance } from "fastify";
import type { JsonValue } from "../../../base/index.js";
import { messageOf } from "../../../base/message-of.js";
import type { AdminAction } from "../../../service/index.js";
import type { HttpContext } from "../context.js";
import { principalOf, revocationOf } from "../principal.js";
import { stringParam } from "../query-string.js";
import { idempotencyKey } from "../request-options.js";
import { sendJson } from "../response.js";
import { ResponseStream } from "../response-stream.js";
import { addRoute, type Route } from "../route.js";
import { ANY, object, type Schema, WRITE_HEADERS } from "../schemas.js";
import { objectBody, rejectUnknownFields } from "./graph-writes.js";
import { clusterStatus, members, raftState, replicationLag } from "./health-body.js";

const string: Schema = { type: "string" };
const READ_ROUTE = { method: "GET", role: "read", responses: { 200: ANY } } as const;

/**
 * Registers the operator routes: cluster status, WAL position, verification, snapshots and admin
 * commands.
 */
export function addAdminRoutes(app: FastifyInstance, context: HttpContext): void {
  const { service } = context;
  const addStatusRoute = (url: string, summary: string, body: () => Promise<unknown>) =>
    addRoute(app, context, {
      ...READ_ROUTE,
      role: "monitor",
      tag: url.startsWith("/admin") ? "admin" : "cluster",
      url,
      summary,
      handle: async ({ reply }) => sendJson(reply, 200, await body()),
    });
  const health = () => service.health();
  const cluster = () => service.clusterHealth();
  const status = async () => {
    const body = clusterStatus(await cluster());
    const withUrls = body.members.map((one) => ({ ...one, http: context.httpOf(one.id) ?? null }));
    return { ...body, members: withUrls };
  };
  addStatusRoute("/cluster/status", "Leader, members, term, commit index", status);
  addStatusRoute("/admin/cluster/status", "Leader, members, term, commit index", status);
  addStatusRoute("/cluster/nodes", "All members", async () => ({
    members: members(await cluster()),
  }));
  addStatusRoute("/admin/raft/state", "Term, role and indexes of this node", async () =>
    raftState(await health()),
  );
  addStatusRoute("/admin/replication/lag", "Replication lag of this node and its peers", async () =>
    replicationLag(await health(), await cluster()),
  );
  addStatusRoute(
    "/admin/wal/position",
    "First, last, durable, committed and applied WAL positions",
    async () => {
      const { firstIndex, lastIndex, durableIndex, commitIndex } = await health();
      const { applied, durable } = await service.walPosition();
      return {
        first_index: firstIndex,
        last_index: lastIndex,
        durable_index: durableIndex,
        commit_index: commitIndex,
        applied,
        storage_durable: durable,
      };
    },
  );
  const history =
    "Role, leader and state events since startup, and the persistent failover history";
  addStatusRoute("/admin/history", history, async () => ({
    failovers: await service.failovers(),
    events: service.history().map(({ sequence, event }) => ({ sequence, ...event })),
  }));
  const diagnosticsSummary =
    "Diagnostics per member: health, role changes, and write and fsync latency history";
  addStatusRoute("/admin/accounts", diagnosticsSummary, async () => {
    const diagnostics = (await service.administer("accounts", {})) as {
      readonly [id: string]: object;
    };
    return Object.fromEntries(
      Object.entries(diagnostics).map(([id, account]) => [
        id,
        { ...account, http: context.httpOf(id) },
      ]),
    );
  });
  addWhoamiRoute(app, context);
  addClusterHealthRoute(app, context);
  addVerifyAndSnapshotRoutes(app, context);
  addAdminCommandRoutes(app, context);
  addMetricsRoute(app, context);
}

function addWhoamiRoute(app: FastifyInstance, context: HttpContext): void {
  addRoute(app, context, {
    ...READ_ROUTE,
    role: "monitor",
    tag: "admin",
    url: "/whoami",
    summary: "The name and role that the credentials belong to",
    responses: { 200: object({ name: string, role: string, authenticated: { type: "boolean" } }) },
    handle: ({ request, reply }) => {
      const { name, role } = principalOf(request)!;
      sendJson(reply, 200, { name, role, authenticated: context.service.authenticator.required });
    },
  });
}

function addClusterHealthRoute(app: FastifyInstance, context: HttpContext): void {
  addRoute(app, context, {
    ...READ_ROUTE,
    role: "monitor",
    tag: "cluster",
    url: "/cluster/health",
    summary: "Health of all members; 503 if one is unhealthy or there is no leader",
    responses: { 200: ANY, 503: ANY },
    handle: async ({ reply }) => {
      const clusterHealth = await context.service.clusterHealth();
      const all = members(clusterHealth);
      const healthy = clusterHealth.leaderId !== null && all.every((member) => member.healthy);
      sendJson(reply, healthy ? 200 : 503, { healthy, members: all });
    },
  });
}

function addVerifyAndSnapshotRoutes(app: FastifyInstance, context: HttpContext): void {
  addRoute(app, context, {
    method: "POST",
    tag: "admin",
    role: "admin",
    url: "/admin/verify",
    summary: "Compare the incremental digest with one recomputed from every row",
    problems: [409],
    responses: { 200: ANY },
    handle: async ({ reply }) => sendJson(reply, 200, await context.service.verify()),
  });
  addRoute(app, context, {
    ...READ_ROUTE,
    role: "monitor",
    tag: "admin",
    url: "/admin/verify",
    summary: "Progress of the running verification, or the result of the last one",
    handle: async ({ reply }) => sendJson(reply, 200, await context.service.verification()),
  });
  addRoute(app, context, {
    ...READ_ROUTE,
    role: "backup",
    tag: "admin",
    url: "/admin/snapshot",
    summary: "Download a consistent snapshot for `restore`",
    responses: { 200: { type: "string", format: "binary" } },
    responseTypes: ["application/octet-stream"],
    problems: [409],
    handle: async ({ request, reply }) => {
      const snapshot = await context.service.snapshot();
      reply.hijack();
      const { streamStallMs: stallMs, streamHeartbeatMs: heartbeatMs } = context.limits;
      const out = new ResponseStream(reply.raw, context.timers, {
        stallMs,
        heartbeatMs,
        heartbeat: "",
      });
      try {
        reply.raw.writeHead(200, {
          "content-type": "application/octet-stream",
          "content-disposition": `attachment; filename="snapshot-${snapshot.position.index}.nornic"`,
          "nornic-snapshot-index": String(snapshot.position.index),
          "nornic-snapshot-term": String(snapshot.position.term),
        });
        for await (const chunk of snapshot.chunks()) {
          const revocation = revocationOf(context, request);
          if (revocation !== undefined) throw revocation;
          if (!(await out.write(chunk))) return;
        }
        out.end();
      } catch (error) {
        context.logger.log(
          "error",
          "snapshot_failed",
          "Snapshot download failed before completion",
          {
            reason: messageOf(error),
          },
        );
        reply.raw.destroy();
      } finally {
        await snapshot.close();
      }
    },
  });
}

interface ActionRoute {
  readonly method: Route["method"];
  readonly url: string;
  readonly action: AdminAction;
  readonly fields?: Readonly<Record<string, Schema>>;
  readonly query?: Readonly<Record<string, Schema>>;
  /** True if the route accepts an `Idempotency-Key` header, which makes a retry safe. */
  readonly isIdempotent?: boolean;
}

const REGION = { region: string };
const SOURCE = { from: string, confirm: { type: "boolean" } };

const ACTIONS: readonly ActionRoute[] = [
  {
    method: "POST",
    url: "/admin/promote",
    action: "promote",
    fields: { force: { type: "boolean" }, others_stopped: { type: "boolean" } },
  },
  {
    method: "POST",
    url: "/admin/switchover",
    action: "switch over",
    fields: { target: string },
  },
  {
    method: "POST",
    url: "/admin/failover/pause",
    action: "pause failover",
    fields: { for_ms: { type: "integer" } },
  },
  { method: "POST", url: "/admin/failover/resume", action: "resume failover" },
  {
    method: "POST",
    url: "/admin/cluster/add",
    action: "add member",
    fields: { node_id: string, address: string, learner: { type: "boolean" } },
  },
  {
    method: "POST",
    url: "/admin/cluster/remove",
    action: "remove member",
    fields: { node_id: string },
  },
  {
    method: "POST",
    url: "/admin/cluster/promote",
    action: "promote member",
    fields: { node_id: string },
  },
  ...["/admin/cluster/transfer-leadership", "/admin/raft/transfer-leadership"].map(
    (url): ActionRoute => ({
      method: "POST",
      url,
      action: "transfer leadership",
      fields: { target: string },
    }),
  ),
  {
    method: "POST",
    url: "/admin/reseed",
    action: "reseed",
    fields: { node_id: string },
  },
  { method: "POST", url: "/admin/raft/step-down", action: "step down" },
  { method: "POST", url: "/admin/raft/snapshot", action: "compact" },
  { method: "GET", url: "/admin/upgrade", action: "upgrade status" },
  { method: "POST", url: "/admin/upgrade/finish", action: "finish upgrade" },
  { method: "GET", url: "/admin/region", action: "region status" },
  { method: "POST", url: "/admin/region/promote", action: "promote region", fields: REGION },
  { method: "POST", url: "/admin/region/give-up", action: "give up region", fields: REGION },
  { method: "POST", url: "/admin/region/readmit", action: "readmit region", fields: REGION },
  { method: "POST", url: "/admin/region/adopt", action: "adopt region" },
  { method: "POST", url: "/admin/region/rejoin", action: "rejoin region", fields: SOURCE },
  { method: "POST", url: "/admin/region/repair", action: "repair region", fields: SOURCE },
  {
    method: "GET",
    url: "/admin/conflicts",
    action: "list conflicts",
    query: {
      state: { enum: ["open", "ended"], default: "open" },
      after: { ...string, description: "The `after` value of the previous page." },
      limit: { type: "integer", minimum: 1, maximum: 1_000, default: 100 },
    },
  },
  { method: "GET", url: "/admin/conflicts/:id", action: "show conflict" },
  {
    method: "POST",
    url: "/admin/conflicts/:id/resolve",
    action: "resolve conflict",
    fields: {
      keep: { enum: ["winner", "loser"] },
      origin: string,
      seq: { type: "integer", minimum: 1 },
      value: {},
    },
    isIdempotent: true,
  },
  { method: "GET", url: "/admin/salvage", action: "list salvage" },
  {
    method: "GET",
    url: "/admin/salvage/:id",
    action: "show salvage",
    query: {
      after: {
        type: "integer",
        minimum: 0,
        description: "The `after` value of the previous page.",
      },
      limit: { type: "integer", minimum: 1, maximum: 1_000, default: 1_000 },
    },
  },
  { method: "POST", url: "/admin/salvage/:id/replay", action: "replay salvage" },
  { method: "POST", url: "/admin/salvage/:id/discard", action: "discard salvage" },
];

function addAdminCommandRoutes(app: FastifyInstance, context: HttpContext): void {
  for (const { method, url, action, fields = {}, query, isIdempotent } of ACTIONS) {
    addRoute(app, context, {
      method,
      url,
      tag: "admin",
      role: "admin",
      summary: `${action[0]!.toUpperCase()}${action.slice(1)}; 409 if the replication mode does not support it`,
      ...(method === "GET" ? {} : { body: object(fields) }),
      ...(query === undefined ? {} : { query }),
      ...(isIdempotent ? { headers: WRITE_HEADERS } : {}),
      problems: [404, 409],
      responses: { 200: ANY },
      handle: async ({ request, reply, query: parameters }) => {
        const body = method === "GET" ? {} : objectBody(request, true);
        rejectUnknownFields(body, Object.keys(fields));
        const params = request.params as Record<string, string>;
        const requestId = isIdempotent ? idempotencyKey(request) : undefined;
        const args = {
          ...(body as Record<string, JsonValue>),
          ...Object.fromEntries(
            Object.keys(parameters).map((name) => [name, stringParam(parameters, name)!]),
          ),
          ...params,
          ...(requestId === undefined ? {} : { requestId }),
        };
        sendJson(reply, 200, await context.service.administer(action, args));
      },
    });
  }
}

function addMetricsRoute(app: FastifyInstance, context: HttpContext): void {
  addRoute(app, context, {
    ...READ_ROUTE,
    role: "monitor",
    tag: "health",
    url: "/metrics",
    summary: "Metrics in the Prometheus text format",
    responses: { 200: { type: "string" } },
    responseTypes: ["text/plain"],
    handle: async ({ reply }) => {
      await context.service.refreshMetrics();
      const text = await context.metricsText();
      reply.code(200).header("content-type", "text/plain; version=0.0.4; charset=utf-8").send(text);
    },
  });
}
