import type { FastifyInstance, FastifyRequest } from "fastify";
import { originOf } from "../../../../admin/http/audit.ts";
import { principalOf } from "../../../../admin/http/principal.ts";
import { sendJson } from "../../../../admin/http/response.ts";
import { addRoute } from "../../../../admin/http/route.ts";
import { ANY } from "../../../../admin/http/schemas.ts";
import { ReplicationError } from "../../../service/index.ts";
import type { ListedActivity, Registry, Viewer } from "../../../txn/index.ts";
import type { HttpContext } from "../database-context.ts";

const SUMMARIES = {
  cancel: "Cancel the running statement of a transaction",
  terminate: "Roll back what a transaction has not committed, and close its SQL connection",
} as const;

/** Registers the routes that list and stop the transactions of the cluster. */
export function addTransactionRoutes(
  app: FastifyInstance,
  context: HttpContext,
  registry: Registry,
): void {
  const common = { tag: "admin", role: "read", responses: { 200: ANY } } as const;
  addRoute(app, context, {
    ...common,
    method: "GET",
    url: "/admin/transactions",
    summary: "Transactions and SQL connections of all nodes: your own, or all for an administrator",
    handle: async ({ request, reply }) => {
      const { activities, unavailable } = await registry.list(viewerOf(request));
      const now = new Date(registry.nowMs()).toISOString();
      sendJson(reply, 200, { transactions: activities.map(toJson), unavailable, now });
    },
  });
  addRoute(app, context, {
    ...common,
    method: "GET",
    url: "/admin/slow-queries",
    summary: "Recent slow statements of this node: your own, or all for an administrator",
    handle: ({ request, reply }) => {
      const queries = registry.slowStatements(viewerOf(request)).map((one) => ({
        protocol: one.protocol,
        user: one.user,
        address: one.address ?? null,
        statement: one.statement,
        ended_at: new Date(one.endedMs).toISOString(),
        duration_ms: one.durationMs,
        outcome: one.outcome,
      }));
      sendJson(reply, 200, { threshold_ms: registry.slowThresholdMs, queries });
    },
  });
  for (const action of ["cancel", "terminate"] as const) {
    addRoute(app, context, {
      ...common,
      method: "POST",
      url: `/admin/transactions/:id/${action}`,
      summary: SUMMARIES[action],
      problems: [404, 504],
      handle: async ({ request, reply }) => {
        const { id } = request.params as { readonly id: string };
        const viewer = { ...viewerOf(request), origin: originOf(context, request.raw) };
        const outcome = await registry.signal(id, action, viewer);
        if (typeof outcome !== "string")
          throw new ReplicationError("COMMIT_UNKNOWN", `${id} may still run: ${outcome.reason}`, {
            hint: `repeat the request, or send it to node ${outcome.node}`,
          });
        // Another user's transaction is reported as missing, because the list does not show it.
        if (outcome !== "signaled")
          throw new ReplicationError("NOT_FOUND", `the cluster has no transaction ${id}`, {
            hint: "it may have ended, or run in another region: nornicctl transactions list",
          });
        sendJson(reply, 200, { id, action });
      },
    });
  }
}

function viewerOf(request: FastifyRequest): Viewer {
  const principal = principalOf(request);
  return { user: principal?.name ?? "", isAdmin: principal?.role === "admin" };
}

function toJson(activity: ListedActivity): object {
  const time = (ms: number | null) => (ms === null ? null : new Date(ms).toISOString());
  return {
    id: activity.id,
    session_id: activity.sessionId,
    node: activity.node,
    protocol: activity.protocol,
    user: activity.user,
    address: activity.address ?? null,
    process_id: activity.processId ?? null,
    state: activity.state,
    waiting: activity.isWaiting,
    blocked_by: activity.blockedBy,
    statement: activity.statement,
    started_at: time(activity.startedMs),
    transaction_started_at: time(activity.transactionStartedMs),
    statement_started_at: time(activity.statementStartedMs),
    state_changed_at: time(activity.stateChangedMs),
    attributes: activity.attributes,
  };
}
