import type { FastifyInstance } from "fastify";
import { type JsonValue, stringifyJson } from "../../../base/index.ts";
import { messageOf } from "../../../base/message-of.ts";
import { clusterProblems } from "../../../replication/health/cluster.ts";
import { READ_LEVELS } from "../../../replication/replicator.ts";
import { ADMIN_COMMANDS, type AdminAction, routesOf } from "../../../replication/requests.ts";
import { auditEntry } from "../audit.ts";
import type { AdminContext } from "../context.ts";
import { idempotencyKey } from "../headers.ts";
import { objectBody, rejectUnknownFields } from "../object-body.ts";
import { principalOf, throwIfRevoked } from "../principal.ts";
import { enumParam, stringParam } from "../query-string.ts";
import { sendJson } from "../response.ts";
import { openStream } from "../response-stream.ts";
import { addRoute } from "../route.ts";
import { ANY, object, string, WRITE_HEADERS } from "../schemas.ts";
import { applicationReports, withApplication } from "./application-body.ts";
import { clusterStatus, members, problemsBody, raftState, replicationLag } from "./health-body.ts";

const READ_ROUTE = { method: "GET", role: "monitor", responses: { 200: ANY } } as const;

export function addAdminRoutes(
  app: FastifyInstance,
  context: AdminContext,
  { hasDatabase }: { readonly hasDatabase: boolean },
): void {
  addStatusRoutes(app, context);
  addWhoamiRoute(app, context, hasDatabase);
  addClusterHealthRoute(app, context);
  addVerifyRoute(app, context);
  addSnapshotRoute(app, context);
  addAdminCommandRoutes(app, context);
  addMetricsRoute(app, context);
}

function addStatusRoutes(app: FastifyInstance, context: AdminContext): void {
  const { service } = context;
  const addStatusRoute = (url: string, summary: string, body: () => Promise<unknown>) =>
    addRoute(app, context, {
      ...READ_ROUTE,
      tag: url.startsWith("/admin") ? "admin" : "cluster",
      url,
      summary,
      handle: async ({ reply }) => sendJson(reply, 200, await body()),
    });
  const health = () => service.health();
  const cluster = () => service.clusterHealth();
  const status = () => statusBody(context);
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
  const progress = "Progress of the running verification, or the result of the last one";
  addStatusRoute("/admin/verify", progress, () => service.verification());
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
}

async function statusBody(context: AdminContext): Promise<object> {
  const { service } = context;
  const [ofLeader, application] = await Promise.all([
    service.clusterHealth(),
    service.clusterApplication(),
  ]);
  const own = await service.health();
  const ofMembers = clusterProblems(own, applicationReports(application), []);
  const problems = problemsBody(clusterProblems({ ...own, problems: ofMembers }, [ofLeader]));
  const body = { ...clusterStatus(ofLeader), problems };
  // Without a leader, this node may be the one that is cut off, and the others may be up.
  const httpOf = ofLeader.isLeader ? context.httpOf : context.lastHttpOf;
  const withUrls = body.members.map((one) => ({ ...one, http: httpOf(one.id) ?? null }));
  return withApplication({ ...body, members: withUrls }, application, ofLeader);
}

function addWhoamiRoute(app: FastifyInstance, context: AdminContext, hasDatabase: boolean): void {
  addRoute(app, context, {
    ...READ_ROUTE,
    tag: "admin",
    url: "/whoami",
    summary: "The name and role that the credentials belong to",
    responses: {
      200: object({
        name: string,
        role: string,
        authenticated: { type: "boolean" },
        admin_listener: { type: "boolean" },
      }),
    },
    handle: ({ request, reply }) => {
      const { name, role } = principalOf(request)!;
      sendJson(reply, 200, {
        name,
        role,
        authenticated: context.authenticator.required,
        ...(!hasDatabase && { admin_listener: true }),
      });
    },
  });
}

function addClusterHealthRoute(app: FastifyInstance, context: AdminContext): void {
  addRoute(app, context, {
    ...READ_ROUTE,
    tag: "cluster",
    url: "/cluster/health",
    summary: "Health of all members; 503 if one is unhealthy or there is no leader",
    responses: { 200: ANY, 503: ANY },
    handle: async ({ reply }) => {
      const [clusterHealth, application] = await Promise.all([
        context.service.clusterHealth(),
        context.service.clusterApplication(),
      ]);
      const all = members(clusterHealth);
      const isUp = clusterHealth.leaderId !== null && application?.isServing !== false;
      const healthy = isUp && all.every((member) => member.healthy);
      const body = withApplication({ healthy, members: all }, application, clusterHealth);
      sendJson(reply, healthy ? 200 : 503, body);
    },
  });
}

function addVerifyRoute(app: FastifyInstance, context: AdminContext): void {
  const { service } = context;
  addRoute(app, context, {
    method: "POST",
    tag: "admin",
    role: "admin",
    url: "/admin/verify",
    summary: "Compare the incremental digest with one recomputed from every row",
    problems: [409],
    responses: { 200: ANY },
    handle: async ({ request, reply }) => {
      const entry = auditEntry(context, request, { event: "admin_command", action: "verify" });
      sendJson(reply, 200, await service.audit.record(entry, () => service.verify()));
    },
  });
}

function addSnapshotRoute(app: FastifyInstance, context: AdminContext): void {
  const { service } = context;
  addRoute(app, context, {
    ...READ_ROUTE,
    role: "backup",
    tag: "admin",
    url: "/admin/snapshot",
    download: "snapshot",
    query: { consistency: { enum: READ_LEVELS } },
    summary: "Download a consistent snapshot for `restore`",
    responses: { 200: { type: "string", format: "binary" } },
    responseTypes: ["application/octet-stream"],
    problems: [409],
    handle: async ({ request, reply, query }) => {
      const level = enumParam(query, "consistency", READ_LEVELS);
      const entry = auditEntry(context, request, { event: "snapshot_download", action: "save" });
      const snapshot = await service.audit.record(entry, () => service.snapshot(level));
      try {
        const out = openStream(context, reply, {
          "content-type": "application/octet-stream",
          "content-disposition": `attachment; filename="snapshot-${snapshot.position.index}.nornic"`,
          "nornic-snapshot-bytes": String(snapshot.sizeBytes),
          "nornic-snapshot-index": String(snapshot.position.index),
          "nornic-snapshot-term": String(snapshot.position.term),
        });
        for await (const chunk of snapshot.chunks()) {
          throwIfRevoked(context, request);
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

function addAdminCommandRoutes(app: FastifyInstance, context: AdminContext): void {
  const actions = Object.keys(ADMIN_COMMANDS) as AdminAction[];
  const routes = actions.flatMap((action) => routesOf(action).map((one) => ({ ...one, action })));
  for (const { method, url, action } of routes) {
    const { args: schemas = {}, takesRequestId } = ADMIN_COMMANDS[action];
    const fields = Object.fromEntries(
      Object.entries(schemas).filter(([name]) => !url.includes(`:${name}`)),
    );
    addRoute(app, context, {
      method,
      url,
      tag: "admin",
      role: "admin",
      summary: `${action[0]!.toUpperCase()}${action.slice(1)}; 409 if the replication mode does not support it`,
      ...(method === "GET" ? { query: fields } : { body: object(fields) }),
      ...(takesRequestId ? { headers: WRITE_HEADERS } : {}),
      problems: [404, 409],
      responses: { 200: ANY },
      handle: async ({ request, reply, query: parameters }) => {
        const body = method === "GET" ? {} : objectBody(request, true);
        rejectUnknownFields(body, Object.keys(fields));
        const params = request.params as Record<string, string>;
        const requestId = takesRequestId ? idempotencyKey(request) : undefined;
        const args = {
          ...(body as Record<string, JsonValue>),
          ...Object.fromEntries(
            Object.keys(parameters).map((name) => [name, stringParam(parameters, name)!]),
          ),
          ...params,
          ...(requestId === undefined ? {} : { requestId }),
        };
        const { audit } = context.service;
        const run = () => context.service.administer(action, args);
        // The console polls the status commands. A salvage file may hold password verifiers.
        const isAudited = method === "POST" || action === "show salvage";
        const entry = () => auditEntry(context, request, describeCommand(action, args));
        sendJson(reply, 200, await (isAudited ? audit.record(entry(), run) : run()));
      },
    });
  }
}

const TARGET_ARGUMENTS = ["node_id", "target", "region", "from", "id"];

function describeCommand(action: AdminAction, args: { readonly [name: string]: JsonValue }) {
  // The value that resolves a conflict is user data.
  const { value: _, requestId: __, ...shown } = args;
  const target = TARGET_ARGUMENTS.map((name) => args[name]).find((one) => typeof one === "string");
  const detail = Object.keys(shown).length === 0 ? undefined : stringifyJson(shown);
  return { event: "admin_command", action, target, detail } as const;
}

function addMetricsRoute(app: FastifyInstance, context: AdminContext): void {
  addRoute(app, context, {
    ...READ_ROUTE,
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
