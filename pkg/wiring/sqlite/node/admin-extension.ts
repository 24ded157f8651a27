import type { RequestListener } from "node:http";
import type { FastifyInstance, FastifyRequest } from "fastify";
import type { AdminExtension } from "../../../admin/http/admin-server.ts";
import { auditEntry } from "../../../admin/http/audit.ts";
import type { AdminContext } from "../../../admin/http/context.ts";
import { principalOf } from "../../../admin/http/principal.ts";
import { sendJson } from "../../../admin/http/response.ts";
import { addRoute } from "../../../admin/http/route.ts";
import { ANY } from "../../../admin/http/schemas.ts";
import { SERVICE_LIMITS } from "../../../admin/limits.ts";
import { once } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import type { Metrics } from "../../../runtime/index.ts";
import { addFileRoutes } from "./file-routes.ts";
import { addImportRoutes } from "./import-routes.ts";
import type { Transactions } from "./transactions.ts";

const SQL_PATHS: readonly unknown[] = ["/v3/pipeline", "/dump"];

/**
 * The routes and metrics that a SQLite node adds to its admin listener.
 * @param openLocalSql - called at the first statement on the socket in the data directory. Undefined
 * without a named database: no application would see a write.
 */
export function sqliteAdmin(
  transactions: Transactions,
  metrics: Metrics,
  openLocalSql: (() => Promise<RequestListener>) | undefined,
): AdminExtension {
  const localSql = openLocalSql && once(openLocalSql);
  const discoveryOf = (hrana: string | null) =>
    localSql ? { hrana } : { hrana: null, files_only: true };
  const { listener, hranaUrl = null } = transactions.node;
  const set = (name: string, help: string, value = 0): void => metrics.gauge(name, help).set(value);
  listener?.streams.recordIn(metrics);
  return {
    addRoutes(app, context) {
      addTransactionRoutes(app, context, transactions);
      addFileRoutes(app, context, transactions.node.replicator);
      if (localSql) addImportRoutes(app, context, transactions.node);
    },
    discovery: () => discoveryOf(hranaUrl),
    local: {
      discovery: () => discoveryOf("/"),
      intercept(request, response) {
        if (!localSql || !SQL_PATHS.includes(request.url)) return false;
        localSql().then(
          (serve) => serve(request, response),
          (error) => response.destroy(error),
        );
        return true;
      },
    },
    async measure() {
      const gate = await transactions
        .gateStatus(SERVICE_LIMITS.scrapeWaitMs)
        .catch(() => undefined);
      set(
        "nornicdb_sqlite_lock_held_seconds",
        "How long the write lock has been held; 0 if it is free",
        (gate?.holder?.ageMs ?? 0) / 1_000,
      );
      set(
        "nornicdb_sqlite_lock_waiters",
        "Transactions that wait for the write lock",
        gate?.waiters,
      );
      set("nornicdb_sqlite_queued_writes", "Writes that wait for the writer", gate?.queuedWrites);
      if (listener === undefined) return;
      set("nornicdb_hrana_streams", "Open streams of libSQL clients", listener.usage.streams);
      set("nornicdb_hrana_memory_bytes", "Requests and unsent responses", listener.usage.bytes);
    },
  };
}

function addTransactionRoutes(
  app: FastifyInstance,
  context: AdminContext,
  transactions: Transactions,
): void {
  const common = { tag: "admin", role: "read", responses: { 200: ANY } } as const;
  addRoute(app, context, {
    ...common,
    method: "GET",
    url: "/admin/transactions",
    summary: "Your own streams on all nodes; for an administrator, all streams and the write lock",
    handle: async ({ request, reply }) => {
      const listing = await transactions.select({ user: userOf(request) });
      sendJson(reply, 200, {
        ...listing,
        now: new Date(transactions.clock.wallMs()).toISOString(),
      });
    },
  });
  // SQLite cannot interrupt a statement and keep its transaction, so both actions are the same.
  for (const action of ["cancel", "terminate"]) {
    addRoute(app, context, {
      ...common,
      method: "POST",
      url: `/admin/transactions/:id/${action}`,
      summary: "End a stream and its query, and roll back its transaction",
      problems: [404, 504],
      handle: async ({ request, reply }) => {
        const { id } = request.params as { readonly id: string };
        const entry = auditEntry(context, request, { event: "admin_command", action, target: id });
        const ended = await context.service.audit.record(entry, () =>
          transactions.select({ user: userOf(request), terminate: id }),
        );
        if (ended.transactions.length > 0) return sendJson(reply, 200, { id, action });
        const [silent] = ended.unavailable;
        const details = { hint: "nornicctl transactions list" };
        throw silent
          ? new ReplicationError("COMMIT_UNKNOWN", `${id} may still run: ${silent.reason}`, details)
          : new ReplicationError("NOT_FOUND", `the cluster has no transaction ${id}`, details);
      },
    });
  }
}

/** @returns undefined for an administrator */
function userOf(request: FastifyRequest): string | undefined {
  const principal = principalOf(request);
  return principal?.role === "admin" ? undefined : (principal?.name ?? "");
}
